// Reads and writes a stack's stored variables. A change that comes with a deploy is undone by that deploy's rollback.

import { sum } from "../../../../proto/base/arrays.ts";
import { exhausted, preconditionError } from "../../../../proto/base/errors.ts";
import { StackEnvironment, VariableSet } from "../../../../proto/gen/stack-variables.ts";
import type { DeployOptions } from "../../../../proto/gen/stacks.ts";
import { VARIABLES_BYTES_MAX, checkVariables } from "../../../../proto/model/service/stack-variables.ts";
import { DeploymentState, hasEnded, withMeta } from "../../../../proto/model/service/stack.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { type Turn, write } from "../rollout/turn.ts";

type Stored = Pick<StackEnvironment, "revision" | "values">;

interface Change {
  readonly stack: string;
  readonly revision: string;
  readonly variables: VariableSet;
  /** Set for a deployer. */
  readonly user: NormalizedUser | undefined;
  readonly deploymentId?: string;
}

/** Each stack counts as at least this much, which limits their number. */
const RECORD_BYTES_MIN = 4_096;

/** The stack's variables, even if the leader has yet to record a rollback. */
export function variablesOf(view: ReadTx, stack: string): Stored | undefined {
  const [record] = view.stackEnvironments.byStack(stack);
  if (record === undefined || !isUndone(view, record)) return record;
  return record.revisionBefore === "" ? undefined : { revision: record.revisionBefore, values: record.valuesBefore };
}

/** Throws FailedPrecondition unless the caller has read the current variables. */
export function checkRevision(view: ReadTx, { revision, stack }: Pick<Change, "revision" | "stack">): void {
  if (revision === (variablesOf(view, stack)?.revision ?? "")) return;
  throw preconditionError(
    `another command has just changed the variables of stack ${stack}, so this one changed nothing: run it again`,
  );
}

/** Throws unless the deploy was rendered with the current variables, and its own are valid. */
export function checkDeployVariables(view: ReadTx, { isTakeover, redeploy, stack, variables }: DeployOptions): void {
  if (variables?.variables !== undefined) checkVariables(variables.variables.values);
  if (variables !== undefined) checkRevision(view, { stack, revision: variables.revision });
  else if (redeploy === undefined && isTakeover !== true && variablesOf(view, stack) !== undefined)
    throw preconditionError(`stack ${stack} has stored variables, which this client does not read: upgrade it`);
}

/** Throws ResourceExhausted if there is no room. */
export function putVariables(tx: WriteTx, { deploymentId, revision, stack, user, variables }: Change): void {
  const values = Uint8Array.from(VariableSet.encode(variables).finish());
  const before = variablesOf(tx, stack);
  if (before === undefined || values.length > before.values.length) checkRoom(tx, { stack, user, values });
  const undo = deploymentId && {
    deploymentId,
    ...(before && { revisionBefore: before.revision, valuesBefore: before.values }),
  };
  const record = StackEnvironment.create({ id: `variables-${stack}`, stack, revision, values, ...undo });
  const stored = tx.stackEnvironments.get(record.id);
  if (stored === undefined) tx.stackEnvironments.create(withMeta(record));
  else tx.stackEnvironments.update({ ...record, meta: stored.meta });
}

export function removeVariables(tx: WriteTx, stack: string): void {
  for (const { id } of tx.stackEnvironments.byStack(stack)) tx.stackEnvironments.remove(id);
}

/** Call it before the stack's deployment advances, because a rollback that fails ends as FAILED. */
export function settleVariables(run: Pick<Turn, "limit" | "tx">, stack: string): void {
  const { tx } = run;
  const [record] = tx.stackEnvironments.byStack(stack);
  if (record === undefined || record.deploymentId === "") return;
  const pending = tx.deployments.get(record.deploymentId);
  if (pending !== undefined && !hasEnded(pending) && !isUndone(tx, record)) return;
  const current = variablesOf(tx, stack);
  const settled = { deploymentId: "", revisionBefore: "", valuesBefore: new Uint8Array(0) };
  if (current === undefined) write(run, () => removeVariables(tx, stack));
  else write(run, () => tx.stackEnvironments.update({ ...record, ...current, ...settled }));
}

function isUndone(view: ReadTx, { deploymentId }: StackEnvironment): boolean {
  const state = view.deployments.get(deploymentId)?.state;
  return state === DeploymentState.ROLLING_BACK || state === DeploymentState.ROLLED_BACK;
}

function checkRoom(view: ReadTx, added: Pick<Change, "stack" | "user"> & Pick<Stored, "values">): void {
  const { user } = added;
  const all = [...view.stackEnvironments.all().filter(({ stack }) => stack !== added.stack), added];
  const bytesOf = (records: typeof all): number =>
    sum(records.map(({ values }) => Math.max(RECORD_BYTES_MIN, values.length)));
  const own = all.filter(({ stack }) => user !== undefined && ownsStack(user, stack));
  if (bytesOf(all) > VARIABLES_BYTES_MAX.cluster || bytesOf(own) > VARIABLES_BYTES_MAX.deployer)
    throw exhausted(
      `the cluster's 16 MiB for variables, or the deployer's 4 MiB, are in use: delete those of a removed stack with "tsswarm env unset --all -p STACK"`,
    );
}
