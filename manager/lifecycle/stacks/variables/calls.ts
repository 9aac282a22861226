// The calls that read a stack's stored variables, and change them without a deploy.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import {
  type GetStackVariablesRequest,
  type GetStackVariablesResponse,
  type SetStackVariablesRequest,
  VariableSet,
} from "../../../../proto/gen/stack-variables.ts";
import { checkVariables } from "../../../../proto/model/service/stack-variables.ts";
import { checkText } from "../../../mechanisms/validation/fields.ts";
import { checkName } from "../../../mechanisms/validation/names.ts";
import { type Operations, checkStart } from "../../../operations/blockers.ts";
import { subject } from "../../../operations/source.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { hasServices } from "../../services/ownership/stack-expiry.ts";
import { checkProject } from "../project/claim.ts";
import { checkRevision, putVariables, removeVariables, variablesOf } from "./record.ts";
import type { Remover } from "../../services/trash/copies.ts";
import { trashVariables } from "../trash/variables.ts";

const REQUEST_ID_LENGTH_MAX = 64;

export function getStackVariables(view: ReadTx, { from, stack }: GetStackVariablesRequest): GetStackVariablesResponse {
  const own = variablesOf(view, stack);
  const isDeployed = hasServices(view, stack);
  if (own !== undefined || from === "")
    return { variables: own && VariableSet.decode(own.values), revision: own?.revision ?? "", isDeployed };
  if (isDeployed)
    throw preconditionError(
      `stack ${stack} is already deployed with other values, and --env-from only starts a stack: leave it out, or use "tsswarm env import"`,
    );
  const source = variablesOf(view, from);
  if (source === undefined)
    throw preconditionError(`stack ${from} has no stored variables: store them with "tsswarm env import -p ${from}"`);
  return { variables: VariableSet.decode(source.values), revision: "", isDeployed };
}

export function setStackVariables(
  tx: WriteTx,
  { change, mayBeDeployed, project, removes, requestId, stack }: SetStackVariablesRequest,
  deps: Remover & { readonly operations: Operations },
): void {
  const { operations, user } = deps;
  checkName({ path: "stack name", value: stack });
  checkText({ path: "request_id", value: requestId }, REQUEST_ID_LENGTH_MAX);
  if (requestId === "" || change === undefined || removes === (change.variables !== undefined))
    throw invalid("the request needs request_id, and either variables or removes");
  const { revision, variables } = change;
  if (variables !== undefined) checkVariables(variables.values);
  // A repeated request finds its own result.
  if (variablesOf(tx, stack)?.revision === (removes ? undefined : requestId)) return;
  checkProject(tx, { id: requestId, stack, project, isRemoval: false, byDeployer: user !== undefined });
  checkStart(operations, tx, { kind: "deploy", subject: subject("stack", stack) });
  checkRevision(tx, { stack, revision });
  if (!mayBeDeployed && hasServices(tx, stack))
    throw preconditionError(`stack ${stack} has just been deployed, so this command changed nothing: run it again`);
  trashVariables(tx, { ...deps, stack, variables });
  if (variables === undefined) removeVariables(tx, stack);
  else putVariables(tx, { stack, revision: requestId, variables, user });
}
