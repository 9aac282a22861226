// Classifies the slots of an update as outdated, in progress or failed, and finds when that will next change. It only
// reads the store, so a new leader reaches the same result.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { because } from "../../../../proto/base/reason.ts";
import { printDuration } from "../../../../proto/base/units.ts";
import { UpdateStatus } from "../../../../proto/gen/objects.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { pendingCanary } from "../../../../proto/model/routes/canary.ts";
import { slotLabel, taskName } from "../../../../proto/model/task/name.ts";
import { isGlobal } from "../../../../proto/model/service/mode.ts";
import { TaskState, isServing } from "../../../../proto/model/task/state.ts";
import { type UpdatePlan, currentPlan, isRollback } from "../../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../../proto/model/service/working-spec.ts";
import { isPlaceholder } from "../../../../proto/model/volume/move.ts";
import { exclusiveMounts, isPerSlot } from "../../../../proto/model/volume/storage.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { earlier } from "../../passes/pass.ts";
import { sameButPlacement } from "../../../../proto/model/task/version.ts";
import { isOnDownNode } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { blockedSlots, isOnUnavailableNode, isOnFullDisk } from "./blocked-slots.ts";
import { isReverting } from "../new-task.ts";
import { isOutdated } from "../../../../proto/model/task/outdated.ts";
import { errorOfTask } from "../../../../proto/model/task/status.ts";
import { PortDeadline } from "../../../../proto/model/routes/port-deadline.ts";
import { type Note, compose, coded } from "../../../../proto/model/note.ts";
import { type Slot, wasAssigned } from "../slots.ts";
import { type Failure, earlyExitOf, failureOf, wrongPortOf } from "./failure.ts";
import { hasServingTask, probationOf } from "./probation.ts";
import { leavingUntil, stageOf } from "./timing.ts";
import { mayBeMigrating, migrationAdvice } from "../../../../proto/model/task/slow-start.ts";

export interface UpdateView {
  readonly plan: UpdatePlan;
  /** All slots of the service, whatever their state. */
  readonly slots: readonly Slot[];
  /** Slots still to be replaced, in replacement order. */
  readonly outdated: readonly Slot[];
  /** Those of them that the probation of the new version does not hold back. */
  readonly replaceable: readonly Slot[];
  /** Slots whose current task has the new spec, running or not. */
  readonly fresh: readonly Slot[];
  /** Slots whose successor is outdated or needless while its running predecessor matches the spec. */
  readonly returning: readonly Slot[];
  /** Names of the tasks in slots that the update would skip, because they are blocked or have failed. */
  readonly waiting: readonly string[];
  /** Labels of slots that would count as failures but only had to wait. Not yet recorded in the status. */
  readonly excused: readonly string[];
  /** Failures not yet recorded in the status. */
  readonly failures: readonly Failure[];
  /** Slots that count towards parallelism. */
  readonly busy: number;
  /** Every new task has run for the monitor period or has failed. */
  readonly isSettled: boolean;
  /** When this view changes by the passage of time alone, or null if never. */
  readonly wake: UnixMs | null;
  /** Why the update is waiting or, except in a rollback, why a new task is not running yet. */
  readonly trouble: Note | undefined;
}

export function updateViewOf(
  tx: ReadTx,
  found: { readonly service: NormalizedService; readonly slots: readonly Slot[] },
  stalls: Stalls,
): UpdateView {
  const { now } = stalls;
  const { service, slots } = found;
  const plan = currentPlan(service);
  const { canary, failedSlots, forgivenSlots } = service.updateStatus ?? UpdateStatus.create();
  const isAutomaticRollback = isRollback(service.updateStatus) && service.updateStatus?.reason !== "";
  const known = new Set([...failedSlots, ...forgivenSlots]);
  const view = {
    outdated: [] as Slot[],
    fresh: [] as Slot[],
    returning: [] as Slot[],
    waiting: [] as string[],
    excused: [] as string[],
    failures: [] as Failure[],
  };
  const leaving = leavingUntil(tx, service, { now, delayMs: plan.delayMs });
  const waits: (UnixMs | null)[] = [...leaving];
  let busy = leaving.length;
  let isSettled = leaving.length === 0;
  let trouble: Note | undefined;
  const blocked = blockedSlots(tx, canary > 0 ? [] : slots);
  const probation = probationOf(tx, service, {
    stalls,
    unblockedSlots: () => slots.filter((slot) => !blocked.has(slot)),
  });
  const isSpared = (slot: Slot): boolean =>
    hasServingTask(slot) && isOutdated(tx, slot.outgoing ?? slot.current, service);
  const awaited = new Set(probation.room === 0 && slots.some(isSpared) ? probation.awaited : []);
  if (awaited.size > 0) waits.push(probation.wake);
  const ports = new PortDeadline(service, () => tx.tasks.byService(service.id));
  for (const slot of slots) {
    // A global task starts when its node returns, and the other nodes do not wait for that.
    const isAway =
      isGlobal(service.spec) && slot.current.status.state < TaskState.RUNNING && isOnDownNode(tx, slot.current);
    const earlyExit = awaited.has(slot) ? earlyExitOf(slot, service, plan) : undefined;
    const wrongPort = wrongPortOf(slot, service, { ports, stalls });
    const isAhead = wrongPort !== undefined && wrongPort.atMs > now;
    if (isAhead) waits.push(wrongPort.atMs);
    const early = earlyExit ?? (isAhead ? undefined : wrongPort);
    const failure = isAway ? undefined : (failureOf(slot, { service, plan, stalls }) ?? early);
    const isKnown = known.has(slotLabel(slot.current));
    if (failure !== undefined && !isKnown) {
      if (blocked.has(slot) || awaitsHandover(slot)) view.excused.push(slotLabel(slot.current));
      else view.failures.push(failure);
    }
    if (isAutomaticRollback && mayBeMigrating(slot.current) && isOutdated(tx, slot.current, service)) {
      isSettled = false;
      trouble = migrationNote(slot.current);
      continue;
    }
    if (isReverting(tx, slot, service)) {
      view.returning.push(slot);
      continue;
    }
    if (isOutdated(tx, slot.current, service)) {
      if (isKnown ? isDueAgain(slot, service) : failure === undefined) {
        // Another pass replaces a task on a down node, or waits for the node.
        if (!isOnDownNode(tx, slot.current)) view.outdated.push(slot);
      } else view.waiting.push(taskName(slot.current));
      continue;
    }
    view.fresh.push(slot);
    // The outdated task runs on until its volume has moved.
    if (isPlaceholder(slot.current)) isSettled = false;
    if (blocked.has(slot) || (slot.outgoing !== undefined && !isServing(slot.current)))
      view.waiting.push(taskName(slot.current));
    if (isAway) continue;
    const stage = stageOf(slot, { service, plan, stalls, failure });
    waits.push(stage.until);
    if (blocked.has(slot)) continue;
    if (stage.isBusy) busy += 1;
    if (stage.isWatched) isSettled = false;
    if (stage.isBusy && !isRollback(service.updateStatus)) trouble ??= troubleOf(slot.current);
  }
  // A traffic canary takes the highest slots and never the lowest, so that scaling down leaves a baseline.
  if (pendingCanary(service.updateStatus) !== undefined)
    view.outdated = view.outdated.filter((slot) => slot !== slots[0]).reverse();
  // Scaling down keeps the lowest slots of a service with per-slot volumes, so those are updated last. A manual canary
  // still takes the lowest.
  else if (canary === 0 && exclusiveMounts(service.spec).some(isPerSlot)) view.outdated.reverse();
  view.outdated = view.outdated
    .map((slot) => ({ slot, priority: updatePriority(tx, slot, service) }))
    .sort((a, b) => a.priority - b.priority)
    .map(({ slot }) => slot);
  const spared = new Set(view.outdated.filter(hasServingTask).slice(probation.room));
  const replaceable = view.outdated.filter((slot) => !spared.has(slot));
  const wantsMore = canary === 0 || (view.fresh.length < canary && pendingCanary(service.updateStatus) === undefined);
  if (spared.size > 0 && probation.room === 0 && busy === 0 && wantsMore) trouble = probationNote(plan);
  return { ...view, replaceable, plan, slots, busy, isSettled, trouble, wake: earlier(waits) };
}

/** A prepared standby is waiting for the update, for example while it is paused, so it has not failed. */
function awaitsHandover({ current, outgoing }: Slot): boolean {
  return outgoing !== undefined && current.status.state === TaskState.READY && current.desiredState === TaskState.READY;
}

/** Whether the slot failed, returned to its earlier version while the update was paused, and has not been retried. */
function isDueAgain({ current, tasks }: Slot, { updateStatus: status }: NormalizedService): boolean {
  if (status === undefined || !status.forgivenSlots.includes(slotLabel(current))) return false;
  return current === tasks.at(-1) && current.meta.createdAtMs > status.startedAtMs;
}

/**
 * Slots that are not serving are replaced first, and those on the last working version last. A canary goes to a slot
 * that can run it, preferably that of the previous canary. Otherwise each further change, such as a rotated secret,
 * would put an unproven version in one more slot.
 */
function updatePriority(tx: ReadTx, { current }: Slot, service: NormalizedService): number {
  const turn = isServing(current) ? 1 : 0;
  const hasWorked = sameButPlacement(current.spec, workingSpecOf(service)?.task ?? current.spec);
  if ((service.updateStatus?.canary ?? 0) === 0) return hasWorked ? 2 * turn : turn;
  if (!hasWorked) return -1 - current.specVersion;
  return !wasAssigned(current) || isOnUnavailableNode(tx, current) || isOnFullDisk(tx, current) ? 2 : turn;
}

function probationNote({ monitorMs }: UpdatePlan): Note {
  const time = printDuration(monitorMs);
  return coded(because("probation"), `the remaining tasks are replaced once a new one has run for ${time}`);
}

/** A rollback has no earlier version to return to, so only another update interrupts the task. */
function migrationNote(task: NormalizedTask): Note {
  return compose(`${taskName(task)} is still starting, and `, migrationAdvice({ ...task, cause: "" }));
}

function troubleOf(task: NormalizedTask): Note | undefined {
  if (task.status.error === "") return undefined;
  return compose(`${taskName(task)} is not running yet: `, errorOfTask(task.status));
}
