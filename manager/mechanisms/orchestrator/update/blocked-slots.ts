// Finds slots that cannot run a new task of any version. An update skips them, so that they do not block the others.

import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { TaskState, isFailed, isServing } from "../../../../proto/model/task/state.ts";
import { isOnDownNode } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { Slot } from "../slots.ts";

/** Returns none if all are blocked: with no other slot to prove the new version, the update waits as usual. */
export function blockedSlots(tx: ReadTx, slots: readonly Slot[]): ReadonlySet<Slot> {
  const blocked = slots.filter((slot) => cannotRunAnyway(tx, slot));
  return new Set(blocked.length === slots.length ? [] : blocked);
}

/**
 * Whether the slot's task cannot be placed for a reason unrelated to the new version: the slot had no healthy task
 * before the update, or that task's node is unavailable or has a full disk.
 */
function cannotRunAnyway(tx: ReadTx, { current, outgoing, tasks }: Slot): boolean {
  if (isRejectedForSpace(tx, current, tasks)) return true;
  if (current.status.state !== TaskState.PENDING || current.status.error === "") return false;
  return outgoing === undefined ? current.replaces === "" : isOnUnavailableNode(tx, outgoing);
}

/** The scheduler uses a node whose disk is nearly full only when there is no other. */
function isRejectedForSpace(tx: ReadTx, current: NormalizedTask, tasks: readonly NormalizedTask[]): boolean {
  const ended = tasks.filter((task) => task.specVersion === current.specVersion && isFailed(task.status.state));
  if (ended.length === 0 || isServing(current)) return false;
  return ended.every((task) => task.status.state === TaskState.REJECTED && isOnFullDisk(tx, task));
}

export function isOnFullDisk(tx: ReadTx, { nodeId }: NormalizedTask): boolean {
  return tx.nodes.get(nodeId)?.description.diskNearlyFull === true;
}

/**
 * Whether the task's node is paused, drained, shutting down or down. A node that has yet to report to a new leader does
 * not count.
 */
export function isOnUnavailableNode(tx: ReadTx, task: NormalizedTask): boolean {
  const node = tx.nodes.get(task.nodeId);
  if (node === undefined) return isOnDownNode(tx, task);
  return (
    node.spec.availability !== NodeSpec_Availability.ACTIVE || node.description.shuttingDown || isOnDownNode(tx, task)
  );
}
