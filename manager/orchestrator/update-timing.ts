// How long an update waits for a slot: the delay, the monitoring period and the progress deadline.

import type { UnixMs } from "../../proto/base/clock.ts";
import type { WholeService } from "../../proto/model/objects.ts";
import { isGlobal } from "../../proto/model/service-mode.ts";
import { TaskState, isServing, wantsToRun } from "../../proto/model/task-state.ts";
import type { UpdatePlan } from "../../proto/model/update-plan.ts";
import { earlier } from "../pass.ts";
import type { ReadTx } from "../store/tx.ts";
import { isExcluded } from "./outdated.ts";
import { type Slot, isOutOfTheWay } from "./slots.ts";
import { type Failure, isMade, progressAt } from "./update-failure.ts";

/** A wait that would take this much longer than it should is one that a clock set back has made: it is over. */
const CLOCK_SLACK_MS = 60_000;

/**
 * Tasks that belong to nodes which the placement excludes now have no successor. Each takes part of the parallelism until it has
 * stopped and the delay is over: when that will be, or null where only the task can tell.
 */
export function leavingUntil(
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

export interface Stage {
  readonly isBusy: boolean;
  readonly isWatched: boolean;
  readonly until: UnixMs | null;
}

export function stageOf(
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
