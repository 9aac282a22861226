// How long an update waits for a slot: the delay, the monitoring period and the progress deadline.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { isGlobal } from "../../../../proto/model/service/mode.ts";
import { TaskState, isServing, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { UpdatePlan } from "../../../../proto/model/service/update-plan.ts";
import { endOf } from "../../../../proto/model/service/update-waits.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { earlier } from "../../passes/pass.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isExcluded } from "../../../../proto/model/task/outdated.ts";
import { type Slot, isTerminatedOrLost } from "../slots.ts";
import { type Failure, isCreatedByUpdate, waitingSince } from "./failure.ts";
import { mayBeMigrating } from "../../../../proto/model/task/slow-start.ts";

/**
 * Global tasks on newly excluded nodes have no successor. Each counts towards parallelism until it has stopped and the
 * delay has passed. Returns that time for each, or null while it is still stopping.
 */
export function leavingUntil(
  tx: ReadTx,
  service: NormalizedService,
  { now, delayMs }: { readonly now: UnixMs; readonly delayMs: number },
): readonly (UnixMs | null)[] {
  if (!isGlobal(service.spec)) return [];
  return tx.tasks.byService(service.id).flatMap((task) => {
    if (task.desiredState !== TaskState.SHUTDOWN || task.specVersion === service.specVersion) return [];
    const isStopping = !isTerminatedOrLost(tx, task);
    const until = isStopping ? null : endOf(task.endedAtMs, delayMs, now);
    return (isStopping || until !== null) && isExcluded(tx, task, service) ? [until] : [];
  });
}

export interface Stage {
  readonly isBusy: boolean;
  readonly isWatched: boolean;
  readonly until: UnixMs | null;
}

export function stageOf(
  { current }: Slot,
  info: {
    readonly service: NormalizedService;
    readonly plan: UpdatePlan;
    readonly stalls: Stalls;
    readonly failure: Failure | undefined;
  },
): Stage {
  const { service, plan, stalls, failure } = info;
  const made = isCreatedByUpdate(current, service);
  const over = (from: UnixMs, waitMs: number): UnixMs | null => endOf(from, waitMs, stalls.now);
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
  // Also wait for a task that is starting for another reason, but only until the deadline and not across restarts.
  const isComingUp = wantsToRun(current.desiredState) && current.restarts === 0 && current.quickFailures === 0;
  if (!isComingUp) return { isBusy: false, isWatched: false, until: null };
  if (plan.progressDeadlineMs === Infinity || mayBeMigrating(current))
    return { isBusy: true, isWatched: made, until: null };
  const until = over(waitingSince(current, service, stalls), plan.progressDeadlineMs);
  return { isBusy: until !== null, isWatched: made && until !== null, until };
}
