// Lists and changes the variables that the managers store for a stack. A change redeploys the running images.

import { invalid, notFound, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { SetStackVariablesRequest } from "../../../../proto/gen/stack-variables.ts";
import type { PlannedStep } from "../../../../proto/gen/stacks.ts";
import { CLUSTER_LOSSES } from "../../../../proto/model/service/cluster-losses.ts";
import type { ValueOptions } from "../../../../proto/model/service/hidden-values.ts";
import { type VariableValues, checkVariables, pickVariables } from "../../../../proto/model/service/stack-variables.ts";
import { shortList, truncate } from "../../../../proto/base/text.ts";
import { own } from "../../../docker/compose/location.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { exportRelease } from "../release/export.ts";
import type { ImageKept } from "../service/images.ts";
import { readSettings } from "../settings/stored.ts";
import { type StackDeployRequest, deployStack, planStack } from "../stack/deploy.ts";
import type { StackEvent, StackResult } from "../stack/wait.ts";
import { withNewImages, withVariables } from "./apply.ts";
import { adoptedVariables, sourceOf, usesVariables } from "./recorded.ts";
import { readVariables, storeVariables } from "./stored.ts";

export interface StackVariablesRequest extends Pick<
  StackDeployRequest,
  "confirm" | "credentialEnv" | "detach" | "ignore" | "message" | "name" | "project" | "showValues" | "timeoutMs"
> {
  readonly set?: VariableValues | undefined;
  readonly unset?: readonly string[] | undefined;
  /** `set` is a whole .env, so the stack may start from it even if its deployed values are not recorded. */
  readonly isImport?: boolean | undefined;
  /** False only stores the change, which takes effect with the next deploy. */
  readonly deploy?: boolean | undefined;
}

export interface StackVariablesResult {
  /** The deployed variables that are stored along with the stack's first. */
  readonly adopted: readonly string[];
  /** Undefined if the variables are only stored. */
  readonly deployed?: StackResult | undefined;
}

export interface StackVariablesPlan extends Pick<StackVariablesResult, "adopted"> {
  /** Undefined if the variables would only be stored. */
  readonly steps?: readonly PlannedStep[];
  readonly dataChanges?: string;
}

type Progress = OnProgress<StackEvent | ImageKept>;
type Planned = Pick<StackVariablesResult, "adopted"> &
  ({ readonly deploy: StackDeployRequest } | { readonly store: Partial<SetStackVariablesRequest> });

const ACTION_LENGTH_MAX = 150;
const NAMES_MAX = 5;

/** Sorted by name. Undefined if the stack stores none, and so uses the local .env. */
export async function listStackVariables(
  client: Pick<OperationClient, "clock" | "control" | "signal">,
  { name, showValues = false }: ValueOptions & { readonly name: string },
): Promise<readonly { readonly name: string; readonly value?: string }[] | undefined> {
  const { variables } = await readVariables(client, { name });
  return (
    variables &&
    Object.keys(variables.values)
      .sort()
      .map((each) => ({ name: each, ...(showValues && { value: variables.values[each] ?? "" }) }))
  );
}

/** If the deploy is rejected or rolled back, the variables stay as they were. Throws with the reason "deployment-failed". */
export async function changeStackVariables(
  client: OperationClient,
  request: StackVariablesRequest,
  onProgress: Progress,
): Promise<StackVariablesResult> {
  const { adopted, ...how } = await planned(client, request, onProgress);
  if ("deploy" in how) return { adopted, deployed: await deployStack(client, how.deploy, onProgress) };
  await storeVariables(client, request, how.store);
  return { adopted };
}

/** Changes nothing. */
export async function planStackVariables(
  client: OperationClient,
  request: StackVariablesRequest,
  onProgress: Progress,
): Promise<StackVariablesPlan> {
  const { adopted, ...how } = await planned(client, request, onProgress);
  return { adopted, ...("deploy" in how && (await planStack(client, how.deploy, onProgress))) };
}

/** The services stay as they are, and the next deploy reads the local .env again. It needs `confirm`. */
export async function removeStackVariables(
  client: OperationClient,
  request: Pick<StackVariablesRequest, "confirm" | "name" | "project">,
): Promise<void> {
  const { confirm, name } = request;
  const { revision } = await readVariables(client, { name });
  if (revision === "") throw notFound(`stack ${name} has no stored variables`);
  if (confirm === undefined) throw invalid("deleting all variables needs the option confirm");
  await confirm(`This deletes all variables of stack ${name}, and its next deploy reads the local .env again.`);
  await storeVariables(client, request, {
    change: { revision, variables: undefined },
    removes: true,
    mayBeDeployed: true,
  });
}

async function planned(
  client: OperationClient,
  request: StackVariablesRequest,
  onProgress: Progress,
): Promise<Planned> {
  const { deploy = true, isImport = false, name, set = {}, unset = [] } = request;
  const names = [...Object.keys(set), ...unset];
  checkVariables(set);
  if (names.length === 0) throw invalid("no variables are given");
  const { isDeployed, revision, variables } = await readVariables(client, { name });
  const running = isDeployed && (deploy || !variables) ? await exportRelease(client, { name }, onProgress) : undefined;
  const source = running && sourceOf(running);
  const isUnknown = running !== undefined && source?.rendering === undefined && (!source || usesVariables(source));
  // A removed stack has no releases, but its volumes still depend on values such as a database's password.
  const mustKeep = variables === undefined && !isImport;
  if (mustKeep && (isUnknown || (!isDeployed && (await readSettings(client, name)) !== undefined)))
    throw preconditionError(
      `the values that stack ${name} was deployed with are not recorded, and would be lost: first store them all with "tsswarm env import -p ${name} FILE"`,
    );
  const before = variables?.values ?? (source?.rendering ? adoptedVariables(source.rendering, names) : {});
  const unknown = unset.filter((each) => own(before, each) === undefined);
  if (unknown.length > 0)
    throw notFound(`stack ${name} has no variable ${unknown.join(", ")}: see "tsswarm env ls -p ${name}"`);
  const after = { ...pickVariables(before, (each) => !unset.includes(each)), ...set };
  checkVariables(after);
  const adopted = variables === undefined ? Object.keys(before).filter((each) => !names.includes(each)) : [];
  const change = { revision, variables: { values: after } };
  if (running === undefined || !deploy || (isUnknown && variables === undefined))
    return { adopted: adopted.sort(), store: { change, mayBeDeployed: isDeployed } };
  const enforced = isImport ? [] : Object.keys(set);
  const { prepared, unused } = withVariables(running, { before, after, enforced, names });
  const text = `no service of stack ${name} uses ${shortList(unused, NAMES_MAX)}: add it to the environment of one in the Compose file, or give that "env_file: .env"`;
  if (unused.length > 0 && !isImport) reportWarnings(onProgress, [asWarning("variable-unused", text)]);
  const verb = unset.length === names.length ? "unset" : "set";
  return {
    adopted: adopted.sort(),
    deploy: {
      ...request,
      ignore: [...(request.ignore ?? []), ...CLUSTER_LOSSES.filter((each) => source?.ignore.includes(each))],
      prepared: await withNewImages(client, { ...request, prepared }, onProgress),
      action: isImport ? "env import" : truncate(`env ${verb} ${names.join(" ")}`, ACTION_LENGTH_MAX),
      variablesChange: change,
    },
  };
}
