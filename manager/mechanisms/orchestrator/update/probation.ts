// A version is on probation until one of its tasks has run for the monitoring period. Meanwhile an update leaves half
// of the serving tasks alone, so that a version that crashes early cannot take the service down.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { currentPlan, isPaused } from "../../../../proto/model/service/update-plan.ts";
import { endOf, isOnProbation } from "../../../../proto/model/service/update-waits.ts";
import { slotLabel } from "../../../../proto/model/task/name.ts";
import { isOutdated } from "../../../../proto/model/task/outdated.ts";
import { isServing, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { earlier } from "../../passes/pass.ts";
import { isOnDownNode } from "../../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { type Slot, isFilled, slotsOf } from "../slots.ts";
import { blockedSlots } from "./blocked-slots.ts";
import { isCreatedByUpdate, waitingSince } from "./failure.ts";
import { mayBeMigrating } from "../../../../proto/model/task/slow-start.ts";

export interface Probation {
  /** How many more serving tasks may get a successor. */
  readonly room: number;
  /** Whether one more may stop for the successor that it has. */
  readonly mayStop: boolean;
  /**
   * The slots that may still prove the version. Without any, the user has accepted their failures, so nothing waits.
   */
  readonly awaited: readonly Slot[];
  readonly wake: UnixMs | null;
}

const PASSED: Probation = { room: Infinity, mayStop: true, awaited: [], wake: null };

/** `unblockedSlots` is called only during the probation. */
export function probationOf(
  tx: ReadTx,
  service: NormalizedService,
  { stalls, unblockedSlots }: { readonly stalls: Stalls; readonly unblockedSlots: () => readonly Slot[] },
): Probation {
  const { now } = stalls;
  const { monitorMs, parallelism, progressDeadlineMs } = currentPlan(service);
  const { updateStatus: status } = service;
  if (status === undefined || !isOnProbation(tx, service, now)) return PASSED;
  const until = (task: NormalizedTask): UnixMs | null =>
    isServing(task)
      ? endOf(task.runningAtMs, monitorMs, now)
      : endOf(waitingSince(task, service, stalls), progressDeadlineMs, now);
  const { fresh = [], old = [] } = Object.groupBy(
    unblockedSlots().filter(({ current }) => !isOnDownNode(tx, current)),
    ({ current }) => (isOutdated(tx, current, service) ? "old" : "fresh"),
  );
  const givenUp = new Set([...status.failedSlots, ...status.forgivenSlots]);
  const awaited = fresh.filter(({ current }) => {
    if (givenUp.has(slotLabel(current))) return isServing(current) && isCreatedByUpdate(current, service);
    return (
      isServing(current) || mayBeMigrating(current) || (wantsToRun(current.desiredState) && until(current) !== null)
    );
  });
  const limit = Math.max(parallelism, Math.floor((fresh.length + old.filter(hasServingTask).length) / 2));
  return {
    room: awaited.length === 0 ? Infinity : Math.max(0, limit - fresh.length),
    mayStop: (!isPaused(status) && !awaited.some(isHandedOver)) || fresh.filter(isHandedOver).length < limit,
    awaited,
    wake: earlier(fresh.map(({ current }) => until(current)).filter((at) => at !== Infinity)),
  };
}

/**
 * Keeps the outgoing task running if stopping it would exceed the probation's limit. There can be more successors than
 * that, because drains create them too, and blocked ones can start at any time. Returns undefined if the task may stop,
 * or else when to check again, which is null if only an event can end the wait.
 */
export function sparedUntil(
  tx: WriteTx,
  { current, outgoing }: Readonly<Record<"current" | "outgoing", NormalizedTask>>,
  stalls: Stalls,
): UnixMs | null | undefined {
  const service = tx.services.get(current.serviceId);
  if (service === undefined || !isCreatedByUpdate(current, service)) return undefined;
  if (!isServing(outgoing) || isOnDownNode(tx, outgoing)) return undefined;
  const unblockedSlots = (): readonly Slot[] => {
    const slots = slotsOf(tx, service.id).filter((slot) => isFilled(slot, service));
    const blocked = blockedSlots(tx, slots);
    return slots.filter((slot) => !blocked.has(slot));
  };
  const { mayStop, wake } = probationOf(tx, service, { stalls, unblockedSlots });
  return mayStop ? undefined : wake;
}

export function hasServingTask({ current, outgoing }: Slot): boolean {
  return isServing(outgoing ?? current);
}

function isHandedOver({ outgoing }: Slot): boolean {
  return outgoing === undefined;
}
