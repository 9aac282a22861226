// Groups a service's tasks into slots. A slot is one replica, or one node's task of a global service, and holds a
// succession of tasks.
// Invariant: a slot has at most one desired task, plus at most the task that it replaces, which keeps running until its
// successor runs.

import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { restartPolicyOf } from "../../../proto/model/service/mode.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import { TaskState, isServing, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import { type SlotName, slotKey } from "../../persistence/store/slot-name.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { mayRestart } from "./restart-policy.ts";

export interface Slot {
  /** 0 for global services. */
  readonly slot: number;
  /** Oldest first, never empty. */
  readonly tasks: readonly NormalizedTask[];
  /** The newest task that should run, or else the newest. */
  readonly current: NormalizedTask;
  /** The task that keeps running until `current` runs. */
  readonly outgoing: NormalizedTask | undefined;
}

/** Returns the service's slots, sorted by number or node. Tasks with desired state REMOVE are ignored. */
export function slotsOf(tx: ReadTx, serviceId: string): readonly Slot[] {
  const byKey = new Map<string, NormalizedTask[]>();
  for (const task of tx.tasks.byService(serviceId)) {
    const key = slotKey(task);
    const tasks = byKey.get(key);
    if (tasks === undefined) byKey.set(key, [task]);
    else tasks.push(task);
  }
  return [...byKey.values()].flatMap((tasks) => slotOfTasks(tasks) ?? []).sort(inOrder);
}

function inOrder(a: Slot, b: Slot): number {
  if (a.slot !== b.slot) return a.slot - b.slot;
  return a.current.nodeId < b.current.nodeId ? -1 : 1;
}

/** The order is that of the slots, so that tasks compete for room in the same order as in a plan. */
export function tasksOnNode(tx: ReadTx, nodeId: string): readonly NormalizedTask[] {
  return tx.tasks
    .byNode(nodeId)
    .toSorted((a, b) => (a.serviceId === b.serviceId ? a.slot - b.slot : a.serviceId < b.serviceId ? -1 : 1));
}

/** Returns one slot by name or key, or undefined if all its tasks have desired state REMOVE. */
export function slotOf(tx: ReadTx, slot: SlotName | string): Slot | undefined {
  return slotOfTasks(tx.tasks.bySlot(slot));
}

function slotOfTasks(all: readonly NormalizedTask[]): Slot | undefined {
  const tasks = all.filter((task) => task.desiredState < TaskState.REMOVE).sort((a, b) => a.generation - b.generation);
  const current = tasks.findLast((task) => wantsToRun(task.desiredState)) ?? tasks.at(-1);
  if (current === undefined) return undefined;
  const outgoing = tasks.find((task) => task.id === current.replaces && wantsToRun(task.desiredState));
  return { slot: current.slot, tasks, current, outgoing };
}

/** Hides a volume move's placeholder behind its up-to-date task, because nothing should wait for it to start. */
export function withoutPlaceholder(tx: ReadTx, slot: Slot, service: NormalizedService): Slot {
  const { current, outgoing } = slot;
  if (!isPlaceholder(current) || outgoing === undefined || isOutdated(tx, outgoing, service)) return slot;
  return { ...slot, current: outgoing, outgoing: undefined, tasks: slot.tasks.filter((task) => task !== current) };
}

/**
 * Also hides a successor that has no node, for example because its data is on a drained one. The up-to-date task serves
 * meanwhile, so no update has anything left to do in the slot.
 */
export function withoutWaitingMove(tx: ReadTx, slot: Slot, service: NormalizedService): Slot {
  const shown = withoutPlaceholder(tx, slot, service);
  const { current, outgoing } = shown;
  if (outgoing === undefined || wasAssigned(current) || !isServing(outgoing) || isOnDownNode(tx, outgoing))
    return shown;
  const isUpToDate = !isOutdated(tx, outgoing, service) && !isOutdated(tx, current, service);
  return isUpToDate ? { ...shown, current: outgoing, outgoing: undefined } : shown;
}

/** States of a task that exited without being asked to. */
const EXITED_STATES: readonly TaskState[] = [TaskState.COMPLETE, TaskState.FAILED, TaskState.REJECTED];

/**
 * Whether the slot counts as a replica: it has a desired task, or its last task exited and the policy allows no
 * restart. A global task that was stopped on its node does not count.
 */
export function isFilled({ current, slot }: Slot, service: NormalizedService): boolean {
  if (wantsToRun(current.desiredState)) return true;
  return slot === 0 ? isFinished(current, service) : hasEnded(current, service);
}

function hasEnded(task: NormalizedTask, service: NormalizedService): boolean {
  return isTerminal(task.status.state) && !mayRestart(task, restartPolicyOf(service.spec));
}

/** Whether the task exited on its own and will not be restarted. */
export function isFinished(task: NormalizedTask, service: NormalizedService): boolean {
  return EXITED_STATES.includes(task.status.state) && hasEnded(task, service);
}

export function wasAssigned(task: NormalizedTask): boolean {
  return task.status.state >= TaskState.ASSIGNED;
}

/** Whether the task's container will never run again, as far as can be known. */
export function isTerminated(tx: ReadTx, task: NormalizedTask): boolean {
  if (isTerminal(task.status.state)) return true;
  if (!wasAssigned(task)) return !wantsToRun(task.desiredState);
  return tx.nodes.get(task.nodeId) === undefined;
}

/** Whether others can stop waiting for the task to exit. A down node reports nothing until it returns. */
export function isTerminatedOrLost(tx: ReadTx, task: NormalizedTask): boolean {
  return isTerminated(tx, task) || isOnDownNode(tx, task);
}
