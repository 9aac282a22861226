// Selects the placement settings by which a pending task is scheduled.

import type { WholeTask } from "../../proto/model/objects.ts";
import { holdsBack } from "../../proto/model/update-plan.ts";
import type { ReadTx } from "../store/tx.ts";
import type { Wish } from "./filters.ts";

/**
 * Uses the service's placement, which can change without a new task, unless an update holds the task at an earlier
 * version.
 */
export function wishOf(tx: ReadTx, task: WholeTask): Wish {
  const service = tx.services.get(task.serviceId);
  const isOwn = service === undefined || (holdsBack(service.updateStatus) && task.specVersion !== service.specVersion);
  return { task, placement: isOwn ? task.spec.placement : service.spec.task.placement };
}
