// Reads and writes the record of the project that a stack belongs to, and deletes it with the last of the stack.

import { type ProjectIdentity, StackProject, type StackSettings } from "../../../../proto/gen/stack-projects.ts";
import { STACK_PROJECTS } from "../../../../proto/model/features.ts";
import { DeploymentState, hasEnded, withMeta } from "../../../../proto/model/service/stack.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { membersOf } from "../../services/ownership/stack-members.ts";
import { deploymentOf } from "../deployments.ts";
import { type Turn, write } from "../rollout/turn.ts";
import { stackCopies } from "../volumes.ts";

/** The stack's project, even if the leader has yet to record a rollback or the end of the stack. */
export function projectOf(view: ReadTx, stack: string): ProjectIdentity | undefined {
  const [record] = view.stackProjects.byStack(stack);
  if (record === undefined || !hasRemains(view, stack)) return undefined;
  const isUndone = view.deployments.get(record.deploymentId)?.state === DeploymentState.ROLLED_BACK;
  return isUndone ? record.identityBefore : record.identity;
}

/** The stack's remembered settings, even if the leader has yet to record the end of a deploy. */
export function settingsOf(view: ReadTx, stack: string): StackSettings | undefined {
  const [record] = view.stackProjects.byStack(stack);
  if (record === undefined || !hasRemains(view, stack)) return undefined;
  const isComplete = view.deployments.get(record.nextDeploymentId)?.state === DeploymentState.COMPLETE;
  return isComplete ? record.nextSettings : record.settings;
}

/** Whether a deploy under this name would meet anything of an earlier one. */
export function hasRemains(view: ReadTx, stack: string): boolean {
  return isChanging(view, stack) || membersOf(view, stack).length > 0 || volumesOf(view, stack).length > 0;
}

export function isChanging(view: ReadTx, stack: string): boolean {
  const last = deploymentOf(view, { stack, requestId: "" });
  return last !== undefined && !hasEnded(last);
}

/** Leaves out the copies of an expired stack, which nothing can mount again. */
export function volumesOf(view: ReadTx, stack: string): readonly string[] {
  const copies = stackCopies(view, { name: "", stack }).filter(({ expiryId }) => expiryId === undefined);
  return [...new Set(copies.map(({ name }) => name))];
}

/** Keeps what `fields` do not name. Stores nothing while a manager of an older release is left. */
export function putProject(tx: WriteTx, fields: Partial<StackProject> & Pick<StackProject, "id" | "stack">): void {
  if (!tx.allows(STACK_PROJECTS)) return;
  const { stack } = fields;
  const kept = { identity: projectOf(tx, stack), settings: settingsOf(tx, stack) };
  const [record] = tx.stackProjects.byStack(stack);
  if (record?.id === fields.id) {
    tx.stackProjects.update({ ...record, ...fields, meta: record.meta });
    return;
  }
  if (record !== undefined) tx.stackProjects.remove(record.id);
  tx.stackProjects.create(withMeta(StackProject.create({ ...kept, ...fields })));
}

export function settleProject(run: Pick<Turn, "limit" | "tx">, stack: string): void {
  const { tx } = run;
  const [record] = tx.stackProjects.byStack(stack);
  if (record === undefined) return;
  const pendingId = record.deploymentId || record.nextDeploymentId;
  const pending = tx.deployments.get(pendingId);
  if (pending !== undefined && !hasEnded(pending)) return;
  const [identity, settings] = [projectOf(tx, stack), settingsOf(tx, stack)];
  const settled = { ...StackProject.create({ id: record.id, stack, identity, settings }), meta: record.meta };
  if (identity === undefined && settings === undefined) write(run, () => tx.stackProjects.remove(record.id));
  else if (pendingId !== "") write(run, () => tx.stackProjects.update(settled));
}
