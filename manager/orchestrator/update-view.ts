// What an update finds in the store, slot by slot: which are still to be replaced, which are in work, which have failed, and when that
// will be otherwise. Reads only, so that a leader who saw nothing comes to the same answer.

import type { UnixMs } from "../../proto/base/clock.ts";
import { NodeStatus_State, UpdateStatus } from "../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../proto/gen/specs.ts";
import type { WholeService, WholeTask } from "../../proto/model/objects.ts";
import { taskName } from "../../proto/model/task-name.ts";
import { isGlobal } from "../../proto/model/service-mode.ts";
import { TaskState, isFailed, wantsToRun } from "../../proto/model/task-state.ts";
import { type UpdatePlan, currentPlan } from "../../proto/model/update-plan.ts";
import { workingSpecOf } from "../../proto/model/working-spec.ts";
import { earlier } from "../pass.ts";
import { sameButPlacement } from "../placement/task-version.ts";
import type { ReadTx } from "../store/tx.ts";
import { isReturning, isServing } from "./new-task.ts";
import { isExcluded, isOutdated } from "./outdated.ts";
import { type Slot, isOutOfTheWay, wasAssigned } from "./slots.ts";
import { type Failure, failureOf, isMade, progressAt } from "./update-failure.ts";

/** A wait that would take this much longer than it should is one that a clock set back has made: it is over. */
const CLOCK_SLACK_MS = 60_000;

export interface UpdateView {
  readonly plan: UpdatePlan;
  /** Of the service, whatever is to be done to them. */
  readonly slotCount: number;
  /** Still to be replaced, in the order in which they are. */
  readonly outdated: readonly Slot[];
  /** As they should be, or on the way there. */
  readonly fresh: readonly Slot[];
  /** Their successor is unwanted, the task before it is what is wanted and runs. */
  readonly returning: readonly Slot[];
  /** Names of the tasks in slots that the update would leave behind: they cannot run a new task anyway, or it has failed. */
  readonly waiting: readonly string[];
  /** Labels of slots that would count as failures, but only had to wait. The status does not have them yet. */
  readonly excused: readonly string[];
  /** Failures that the status does not have yet. */
  readonly failures: readonly Failure[];
  /** Slots that take part of the parallelism. */
  readonly busy: number;
  /** Every new task has run for the monitoring time, or failed. */
  readonly isSettled: boolean;
  /** When something of this will be otherwise though nothing happens; null: never. */
  readonly wake: UnixMs | null;
  /** Why a new task does not run yet; empty: nothing is wrong. */
  readonly trouble: string;
}

/** As it stands in `failed_slots`. */
export function slotLabel({ slot, nodeId }: WholeTask): string {
  return slot === 0 ? nodeId : String(slot);
}

export function lookAt(
  tx: ReadTx,
  found: { readonly service: WholeService; readonly slots: readonly Slot[]; readonly hasStandbys: boolean },
  now: UnixMs,
): UpdateView {
  const { service, slots, hasStandbys } = found;
  const plan = currentPlan(service);
  const { canary, failedSlots, forgivenSlots } = service.updateStatus ?? UpdateStatus.create();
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
  let trouble = "";
  const stranded = new Set(canary > 0 ? [] : slots.filter((slot) => cannotRunAnyway(tx, slot, hasStandbys)));
  // With no other slot to prove the new version, these are waited for like any.
  if (stranded.size === slots.length) stranded.clear();
  for (const slot of slots) {
    // It has no other place, and comes up when its node is back: the other nodes do not wait for that.
    const isAway =
      isGlobal(service.spec) && slot.current.status.state < TaskState.RUNNING && !isReachable(tx, slot.current);
    const failure = isAway ? undefined : failureOf(slot, { service, plan, now });
    const isKnown = known.has(slotLabel(slot.current));
    if (failure !== undefined && !isKnown) {
      if (stranded.has(slot) || awaitsHandover(slot)) view.excused.push(slotLabel(slot.current));
      else view.failures.push(failure);
    }
    if (isOutdated(tx, slot.current, service)) {
      if (isReturning(tx, slot, service)) view.returning.push(slot);
      else if (isKnown ? isDueAgain(slot, service) : failure === undefined) {
        if (isReachable(tx, slot.current)) view.outdated.push(slot);
      } else view.waiting.push(taskName(slot.current));
      continue;
    }
    view.fresh.push(slot);
    if (stranded.has(slot) || (slot.outgoing !== undefined && !isServing(slot.current)))
      view.waiting.push(taskName(slot.current));
    if (isAway) continue;
    const stage = stageOf(slot, { service, plan, now, failure });
    waits.push(stage.until);
    if (stranded.has(slot)) continue;
    if (stage.isBusy) busy += 1;
    if (stage.isWatched) isSettled = false;
    if (stage.isBusy && trouble === "") trouble = troubleOf(slot.current);
  }
  view.outdated.sort((a, b) => turnOf(tx, a, service) - turnOf(tx, b, service));
  return { ...view, plan, slotCount: slots.length, busy, isSettled, trouble, wake: earlier(waits) };
}

/**
 * Whether the slot's task finds no node for a reason that is not the new version's: the slot had no healthy task before the update, or
 * that task's node takes no new ones or has a full disk. Without standbys a stopped healthy task cannot be told from none.
 */
function cannotRunAnyway(tx: ReadTx, { current, outgoing, tasks }: Slot, hasStandbys: boolean): boolean {
  if (hasStandbys && isRejectedForSpace(tx, current, tasks)) return true;
  if (current.status.state !== TaskState.PENDING || current.status.error === "") return false;
  return outgoing === undefined ? hasStandbys && current.replaces === "" : isOnClosedNode(tx, outgoing);
}

/** A prepared standby waits for the update, for example while that is paused, and not the other way round. */
function awaitsHandover({ current, outgoing }: Slot): boolean {
  return outgoing !== undefined && current.status.state === TaskState.READY && current.desiredState === TaskState.READY;
}

/** Whether the slot failed, went back to its earlier version while the update was paused, and has not been tried since. */
function isDueAgain({ current, tasks }: Slot, { updateStatus: status }: WholeService): boolean {
  if (status === undefined || !status.forgivenSlots.includes(slotLabel(current))) return false;
  return current === tasks.at(-1) && current.meta.createdAtMs > status.startedAtMs;
}

/** The scheduler uses a node whose disk is nearly full only when there is no other. */
function isRejectedForSpace(tx: ReadTx, current: WholeTask, tasks: readonly WholeTask[]): boolean {
  const ended = tasks.filter((task) => task.specVersion === current.specVersion && isFailed(task.status.state));
  if (ended.length === 0 || isServing(current)) return false;
  return ended.every((task) => task.status.state === TaskState.REJECTED && isOnFullDisk(tx, task));
}

function isOnFullDisk(tx: ReadTx, { nodeId }: WholeTask): boolean {
  return tx.nodes.get(nodeId)?.description.diskNearlyFull === true;
}

/** Its node is paused, drained or down. One that has yet to report to a new leader is not. */
function isOnClosedNode(tx: ReadTx, task: WholeTask): boolean {
  const availability = tx.nodes.get(task.nodeId)?.spec.availability ?? NodeSpec_Availability.ACTIVE;
  return availability !== NodeSpec_Availability.ACTIVE || !isReachable(tx, task);
}

/** Slots without traffic are replaced first, but a canary goes to a slot that can run it, and first to one that had a canary. */
function turnOf(tx: ReadTx, { current }: Slot, service: WholeService): number {
  const turn = isServing(current) ? 1 : 0;
  if ((service.updateStatus?.canary ?? 0) === 0) return turn;
  if (!sameButPlacement(current.spec, workingSpecOf(service)?.task ?? current.spec)) return -1;
  return !wasAssigned(current) || isOnClosedNode(tx, current) || isOnFullDisk(tx, current) ? 2 : turn;
}

/**
 * Tasks that belong to nodes which the placement excludes now have no successor. Each takes part of the parallelism until it has
 * stopped and the delay is over: when that will be, or null where only the task can tell.
 */
function leavingUntil(
  tx: ReadTx,
  service: WholeService,
  { now, delayMs }: { readonly now: UnixMs; readonly delayMs: number },
): readonly (UnixMs | null)[] {
  if (!isGlobal(service.spec)) return [];
  return tx.tasks.byService(service.id).flatMap((task) => {
    if (task.desiredState !== TaskState.SHUTDOWN || task.specVersion === service.specVersion) return [];
    const isStopping = !isOutOfTheWay(tx, task);
    const until = isStopping ? null : endOf(task.endedAtMs, delayMs, now);
    return (isStopping || until !== null) && isExcluded(tx, task, service) ? [until] : [];
  });
}

/** The end of a wait; null: it is over. */
function endOf(from: UnixMs, waitMs: number, now: UnixMs): UnixMs | null {
  const leftMs = from + waitMs - now;
  return leftMs > 0 && leftMs <= waitMs + CLOCK_SLACK_MS ? now + leftMs : null;
}

interface Stage {
  readonly isBusy: boolean;
  readonly isWatched: boolean;
  readonly until: UnixMs | null;
}

function stageOf(
  { current }: Slot,
  facts: {
    readonly service: WholeService;
    readonly plan: UpdatePlan;
    readonly now: UnixMs;
    readonly failure: Failure | undefined;
  },
): Stage {
  const { service, plan, now, failure } = facts;
  const made = isMade(current, service);
  const over = (from: UnixMs, waitMs: number): UnixMs | null => endOf(from, waitMs, now);
  if (failure !== undefined) {
    const until = over(failure.atMs, plan.delayMs);
    return { isBusy: until !== null, isWatched: false, until };
  }
  if (isServing(current)) {
    if (!made) return { isBusy: false, isWatched: false, until: null };
    const since = current.runningAtMs;
    const delayed = over(since, plan.delayMs);
    const watched = over(since, plan.monitorMs);
    return { isBusy: delayed !== null, isWatched: watched !== null, until: earlier([delayed, watched]) };
  }
  // What comes up for another reason is waited for as well, but not for ever, nor again and again.
  const isComingUp = wantsToRun(current.desiredState) && current.restarts === 0 && current.quickFailures === 0;
  if (!isComingUp) return { isBusy: false, isWatched: false, until: null };
  if (plan.progressDeadlineMs === Infinity) return { isBusy: true, isWatched: made, until: null };
  const until = over(progressAt(current), plan.progressDeadlineMs);
  return { isBusy: until !== null, isWatched: made && until !== null, until };
}

/** What is on a node that is down is another pass's: it is replaced there, or waited for until the node is back. */
function isReachable(tx: ReadTx, task: WholeTask): boolean {
  return tx.nodes.get(task.nodeId)?.status.state !== NodeStatus_State.DOWN;
}

function troubleOf(task: WholeTask): string {
  return task.status.error === "" ? "" : `${taskName(task)} does not run yet: ${task.status.error}`;
}
