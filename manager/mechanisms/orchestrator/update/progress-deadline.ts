// Decides from when an update's progress deadline counts. The default one is a stall limit, so it excludes the time
// without a leader. One that the user specified includes it.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { currentPlan, isRollback } from "../../../../proto/model/service/update-plan.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";

/** Returns `fromMs`, moved forward by the time that does not count. */
export function deadlineStart(service: NormalizedService, fromMs: UnixMs, stalls: Stalls): UnixMs {
  const { spec, updateStatus } = service;
  if ((isRollback(updateStatus) ? spec.rollback : spec.update).progressDeadlineMs !== undefined) return fromMs;
  const limitMs = currentPlan(service).progressDeadlineMs;
  return stalls.deadline({ fromMs, limitMs }) - limitMs;
}
