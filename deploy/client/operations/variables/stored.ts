// Reads and writes a stack's stored variables, and puts them in the place of its project's .env.

import { resolve } from "node:path";
import { hasReason, invalid } from "../../../../proto/base/errors.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import type { ProjectClaim } from "../../../../proto/gen/stack-projects.ts";
import {
  GetStackVariablesResponse,
  type SetStackVariablesRequest,
  type VariablesChange,
} from "../../../../proto/gen/stack-variables.ts";
import { newId } from "../../../../proto/model/ids.ts";
import { retry } from "../../follow.ts";
import type { OperationClient } from "../../operation.ts";
import type { StackSource } from "../stack/load.ts";

export interface VariablesOptions {
  /** If the stack is new and has no stored variables, it gets a copy of those of this stack. */
  readonly envFrom?: string | undefined;
  /** @internal For DeployOptions. `withStoredVariables` sets it. */
  readonly variablesChange?: VariablesChange | undefined;
}

type Named = VariablesOptions & { readonly name: string };

export async function readVariables(
  client: Pick<OperationClient, "clock" | "control" | "signal">,
  request: Named,
): Promise<GetStackVariablesResponse> {
  const { envFrom, name } = request;
  // An unset variable in a script must not deploy the local .env instead.
  if (envFrom === "") throw invalid("--env-from is empty: pass the name of a stack");
  const control = await client.control();
  const read = (): Promise<GetStackVariablesResponse> =>
    control.getStackVariables({ stack: name, from: envFrom ?? "" }, { signal: client.signal });
  return retry(client, read, { isFirstCall: true });
}

/** Like `readVariables`, but a manager of the preceding release, which stores none, is no error. */
export function readAnyVariables(client: OperationClient, request: Named): Promise<GetStackVariablesResponse> {
  return readVariables(client, request).catch((error: unknown) => {
    if (request.envFrom !== undefined || !hasReason(error, "unimplemented")) throw error;
    return GetStackVariablesResponse.create();
  });
}

/** If the stack stores variables, the result has nothing from the local .env. */
export async function withStoredVariables<Source extends StackSource & Named>(
  client: OperationClient,
  source: Source,
): Promise<Source & VariablesOptions> {
  if (source.variablesChange !== undefined) return source;
  const { revision, variables } = await readAnyVariables(client, source);
  const variablesChange = { revision, variables: revision === "" ? variables : undefined };
  if (variables === undefined) return { ...source, variablesChange };
  const { localProject: local, name } = source;
  const withoutDotEnv = local && {
    variables: { PWD: resolve(), ...local.env, COMPOSE_PROJECT_NAME: name },
    envFiles: local.envFiles,
    envLosses: undefined,
  };
  return { ...source, ...withoutDotEnv, stored: variables.values, variablesChange };
}

/** Changes them without a deploy. */
export async function storeVariables(
  client: OperationClient,
  { name, project }: Named & { readonly project?: ProjectClaim | undefined },
  fields: Partial<SetStackVariablesRequest>,
): Promise<void> {
  const control = await client.control();
  const defaults = { change: undefined, removes: false, mayBeDeployed: false };
  const request = { ...defaults, ...fields, stack: name, project, requestId: newId(systemRandom) };
  await retry(client, () => control.setStackVariables(request, { signal: client.signal }), { isFirstCall: true });
}
