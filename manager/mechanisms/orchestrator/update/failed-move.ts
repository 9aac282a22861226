// Limits how long an update waits for the task that a failed volume move has stopped. At the progress deadline it
// pauses, whatever its failure action, because the task's version may be the only one that can run on the volume's
// node.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { currentPlan, isPaused, isUpdateInProgress } from "../../../../proto/model/service/update-plan.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { isOutdated } from "../../../../proto/model/task/outdated.ts";
import { quoted } from "../../../../proto/model/note.ts";
import { pendingReturnOf } from "../../placement/move-pause.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { deadlineStart } from "./progress-deadline.ts";
import { paused, withUpdateStarted } from "./status.ts";

/** Returns the service to store, and the deadline if it is still ahead. */
export function afterFailedMove(
  tx: ReadTx,
  service: NormalizedService,
  stalls: Stalls,
): { readonly service: NormalizedService; readonly deadline?: UnixMs } {
  const { now } = stalls;
  const pending = pendingReturnOf(tx, service);
  if (pending === undefined || isPaused(service.updateStatus)) return { service };
  const { sinceMs, task } = pending;
  const isBegun = isUpdateInProgress(service.updateStatus);
  // Scaling changes the version too, but starts no update.
  if (!isBegun && equalValues(task.spec, service.spec.task) && !isOutdated(tx, task, service)) return { service };
  const begun = isBegun ? service : withUpdateStarted(service, now);
  // A resumed update waits again.
  const fromMs = Math.max(sinceMs, service.meta.updatedAtMs);
  const deadline = deadlineStart(begun, fromMs, stalls) + currentPlan(begun).progressDeadlineMs;
  if (now < deadline) return deadline === Infinity ? { service } : { service, deadline };
  const cause = task.status.error === "" ? "" : `: ${task.status.error}`;
  const reason = quoted(`because ${taskName(task)} has not run since the move of its volume failed${cause}`);
  return { service: paused(begun, reason) };
}
