// Selects the placement settings by which a pending task is scheduled.

import type { NormalizedTask } from "../../proto/model/objects.ts";
import { isUpdateHeld } from "../../proto/model/service/update-plan.ts";
import type { ReadTx } from "../store/tx.ts";
import type { PlacementRequest } from "./filters.ts";

/**
 * Uses the service's placement, which can change without a new task, unless an update holds the task at an earlier
 * version.
 */
export function placementRequestOf(tx: ReadTx, task: NormalizedTask): PlacementRequest {
  const service = tx.services.get(task.serviceId);
  const isOwn =
    service === undefined || (isUpdateHeld(service.updateStatus) && task.specVersion !== service.specVersion);
  return { task, placement: isOwn ? task.spec.placement : service.spec.task.placement };
}
