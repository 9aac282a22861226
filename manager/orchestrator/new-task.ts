// Making a task for a slot, and putting one in the place of another. Every way in which a slot gets a task goes through here,
// which is what keeps a slot from having two wanted ones.

import { assert } from "../../proto/base/assert.ts";
import type { UnixMs } from "../../proto/base/clock.ts";
import { Task, TaskStatus } from "../../proto/gen/objects.ts";
import { STANDBYS } from "../../proto/model/features.ts";
import { type WholeService, type WholeTask, wholeTask } from "../../proto/model/objects.ts";
import { usesStandby } from "../../proto/model/move-plan.ts";
import { TaskState, isServing, wantsToRun } from "../../proto/model/task-state.ts";
import { UPDATE_CAUSE, isUnderWay } from "../../proto/model/update-plan.ts";
import { staticNetworks, stopsBefore } from "../placement/standby.ts";
import type { ReadTx, WriteTx } from "../store/tx.ts";
import { isHeldByVolume } from "../volumes/obstacle.ts";
import { earlierWriters } from "../volumes/writers.ts";
import { type TaskVersion, isSuspended, versionAfter } from "./held-back.ts";
import { isOutdated } from "./outdated.ts";
import { type Slot, isOutOfTheWay, isOver, slotOf } from "./slots.ts";
import { isInterrupted } from "./update-failure.ts";

/** What the maker of a task says of it; the spec is the service's newest. */
export interface NewTaskOptions {
  readonly id: string;
  readonly now: UnixMs;
  /** Before it starts. It is placed and prepared at once. */
  readonly delayMs: number;
  readonly restarts: Pick<WholeTask, "restarts" | "restartedAtMs"> & Partial<Pick<WholeTask, "quickFailures">>;
  /** Task.cause; absent: none. */
  readonly cause?: string;
}

export const NO_RESTARTS: NewTaskOptions["restarts"] = { restarts: 0, restartedAtMs: [] };

/**
 * A task by the service's newest spec. It is wanted READY while it has to wait, for its delay or for another task of the slot to
 * stop; the restart pass raises it then. It waits for the one that it `replaces` only as a standby.
 */
export function newTask(
  tx: ReadTx,
  service: WholeService,
  options: NewTaskOptions & {
    readonly slot: number;
    readonly nodeId?: string;
    readonly replaces?: string;
    /** Of a job; absent: its newest run. */
    readonly jobIteration?: number;
    /** Whose spec it has; absent: the service's newest. */
    readonly like?: TaskVersion | undefined;
  },
): WholeTask {
  const { id, slot, nodeId = "", now, delayMs, replaces = "", cause = "", like } = options;
  const others = tx.tasks.bySlot({ serviceId: service.id, slot, nodeId });
  const waits = delayMs > 0 || others.some((task) => task.id !== replaces && !isOutOfTheWay(tx, task));
  const task = Task.create({
    id,
    specVersion: like?.specVersion ?? service.specVersion,
    serviceId: service.id,
    slot,
    nodeId: slot === 0 ? nodeId : "",
    serviceName: service.spec.name,
    serviceLabels: service.spec.labels,
    status: TaskStatus.create({ state: TaskState.NEW, atMs: now, message: "created" }),
    desiredState: waits ? TaskState.READY : TaskState.RUNNING,
    notBeforeMs: delayMs > 0 ? now + delayMs : 0,
    generation: others.reduce((newest, other) => Math.max(newest, other.generation), 0) + 1,
    ...options.restarts,
    replaces,
    cause,
    jobIteration: options.jobIteration ?? service.jobStatus?.iteration ?? 0,
  });
  const whole = wholeTask({ ...task, spec: like?.spec ?? service.spec.task, ports: like?.ports ?? [] });
  return waits || !mustWait(tx, service, whole) ? whole : { ...whole, desiredState: TaskState.READY };
}

/** Whether another task has to end before this one may start, however long that takes. */
export function mustWait(tx: ReadTx, service: WholeService, task: WholeTask): boolean {
  return stopsBefore(tx, service, task) !== undefined || earlierWriters(tx, service, task).length > 0;
}

/** Of a replacement: `startFirst` lets a running task run until its successor does, else it is stopped at once. Where the two must not
 * overlap, the successor is a standby and the task runs until that is prepared (handover.ts). */
export interface ReplaceOptions extends NewTaskOptions {
  readonly limit: number;
  readonly startFirst?: boolean;
}

/**
 * Makes another task in the slot of `old`, which is stopped at once or, start-first, when its successor runs; a slot with an address
 * of its own stops first, unless it gets a standby. One whose successor
 * is there already is only stopped, and so is a successor that is not wanted any more while the task before it is. False when the
 * transaction has no room.
 */
export function replaceTask(
  tx: WriteTx,
  pair: { readonly old: WholeTask; readonly service: WholeService },
  options: ReplaceOptions,
): boolean {
  const { old, service } = pair;
  const slot = slotOf(tx, old);
  if (slot?.outgoing?.id === old.id && isSuspended(slot, service))
    return stopTask(tx, slot.current, options.limit) && replaceTask(tx, pair, options);
  if (slot?.outgoing?.id === old.id || (slot !== undefined && isReturning(tx, slot, service)))
    return stopTask(tx, old, options.limit);
  const like = options.cause === UPDATE_CAUSE ? undefined : versionAfter(tx, service, old);
  const ofUpdate = like === undefined ? causeOf(tx, old, service) : "";
  const mayRunOn = !hasOwnAddress(service, old) || usesStandby(service.spec) || isHeldByVolume(tx, service, old);
  // A move without a cause is forced. Any other that brings a new version waits until that version is prepared.
  const isUntried = ofUpdate !== "" && options.cause !== undefined && tx.allows(STANDBYS);
  const runsOn = isServing(old) && (isUntried || (options.startFirst === true && mayRunOn));
  // The one before a successor that runs is done, though the succeed pass may not have come to it yet.
  const done = runsOn ? slot?.outgoing : old;
  if (!tx.fits(options.limit, [done ?? old, { ...old, id: options.id }])) return false;
  if (done !== undefined) stopTask(tx, done, options.limit);
  const replaces = runsOn ? old.id : (slot?.outgoing?.id ?? "");
  // Whoever follows a successor that failed is made for the same reason.
  const before = slot?.outgoing === undefined ? "" : old.cause;
  const cause = ofUpdate === "" ? (options.cause ?? before) : ofUpdate;
  const { slot: number, nodeId, jobIteration } = old;
  const fresh = newTask(tx, service, { ...options, slot: number, nodeId, jobIteration, replaces, like, cause });
  assert(
    !tx.tasks.bySlot(fresh).some((task) => wantsToRun(task.desiredState) && task.id !== replaces),
    `slot ${fresh.slot} of service ${service.spec.name} has no wanted task when it gets one`,
  );
  tx.tasks.create(fresh);
  return true;
}

/** Was its slot given an address by the user? Only one task at a time can have it. */
export function hasOwnAddress({ spec }: WholeService, { slot }: WholeTask): boolean {
  return staticNetworks({ slot, spec: spec.task }).length > 0;
}

/** Whoever brings a slot to the newest spec while an update is under way does the update's work, and is watched as its own. */
function causeOf(tx: ReadTx, old: WholeTask, service: WholeService): string {
  if (isInterrupted(old, service)) return UPDATE_CAUSE;
  return isUnderWay(service.updateStatus) && isOutdated(tx, old, service) ? UPDATE_CAUSE : "";
}

/** Is the successor unwanted and the task before it, which runs on, what the service asks for? */
export function isReturning(tx: ReadTx, { current, outgoing }: Slot, service: WholeService): boolean {
  if (outgoing === undefined || !isServing(outgoing)) return false;
  return isOutdated(tx, current, service) && !isOutdated(tx, outgoing, service);
}

/** The task is no longer wanted. False when the transaction has no room. */
export function stopTask(tx: WriteTx, task: WholeTask, limit: number): boolean {
  if (task.desiredState >= TaskState.SHUTDOWN) return true;
  const stopped = { ...task, desiredState: TaskState.SHUTDOWN };
  if (!tx.fits(limit, [stopped])) return false;
  tx.tasks.update(stopped);
  return true;
}

/** Takes a task back for good: it is stopped, and forgotten once it is over. False when the transaction has no room. */
export function removeTask(tx: WriteTx, task: WholeTask, limit: number): boolean {
  if (task.desiredState >= TaskState.REMOVE) return true;
  const removed = { ...task, desiredState: TaskState.REMOVE };
  if (!tx.fits(limit, [removed])) return false;
  if (isOver(tx, removed)) tx.tasks.remove(task.id);
  else tx.tasks.update(removed);
  return true;
}
