// Reads and writes the record of the project that a stack belongs to, and deletes it with the last of the stack.

import { type ProjectIdentity, StackProject } from "../../../../proto/gen/stack-projects.ts";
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

/** Stores nothing while a manager of an older release is left. */
export function putProject(tx: WriteTx, fields: Partial<StackProject> & Pick<StackProject, "id" | "stack">): void {
  if (!tx.allows(STACK_PROJECTS)) return;
  for (const { id } of tx.stackProjects.byStack(fields.stack)) tx.stackProjects.remove(id);
  tx.stackProjects.create(withMeta(StackProject.create(fields)));
}

export function settleProject(run: Pick<Turn, "limit" | "tx">, stack: string): void {
  const { tx } = run;
  const [record] = tx.stackProjects.byStack(stack);
  if (record === undefined) return;
  const pending = tx.deployments.get(record.deploymentId);
  if (pending !== undefined && !hasEnded(pending)) return;
  const identity = projectOf(tx, stack);
  if (identity === undefined) write(run, () => tx.stackProjects.remove(record.id));
  else if (record.deploymentId !== "")
    write(run, () => tx.stackProjects.update({ ...record, identity, deploymentId: "", identityBefore: undefined }));
}
