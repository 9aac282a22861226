// Selects the placement settings by which a pending task is scheduled.

import type { NormalizedTask } from "../../proto/model/objects.ts";
import { isUpdateHeld } from "../../proto/model/service/update-plan.ts";
import { hasMoveFailed } from "../../proto/model/volume/move.ts";
import type { ReadTx } from "../store/tx.ts";
import { encryptedNetworkOf } from "./encryption.ts";
import type { PlacementRequest } from "./filters.ts";
import { isPausedByMove } from "./move-pause.ts";

/** An update that waited for a volume move replaces the move's pending task within this time after the failure. */
const RETURN_WINDOW_MS = 60_000;

/**
 * Uses the service's placement, which can change without a new task, unless an update or a volume move holds the task
 * at an earlier version.
 */
export function placementRequestOf(tx: ReadTx, task: NormalizedTask): PlacementRequest {
  const service = tx.services.get(task.serviceId);
  const isOwn =
    service === undefined ||
    (task.specVersion !== service.specVersion && (isUpdateHeld(service.updateStatus) || isPausedByMove(tx, service)));
  return {
    task,
    placement: isOwn ? task.spec.placement : service.spec.task.placement,
    returnsTo: sourceOf(tx, task),
    encryptedNetwork: encryptedNetworkOf(tx, task),
  };
}

/** Returns the source of the failed volume move that stopped the slot's task. A slot returns there only once. */
function sourceOf(tx: ReadTx, task: NormalizedTask): string | undefined {
  if (tx.volumeMoves.count() === 0 || task.jobIteration > 0 || task.replaces !== "") return undefined;
  return tx.volumeMoves.all().find((move) => {
    const { committed, phaseAtMs, services, stoppedAtMs } = move;
    if (!hasMoveFailed(move) || committed || stoppedAtMs === 0 || !services.includes(task.serviceName)) return false;
    const hasReturned = tx.tasks
      .bySlot(task)
      .some(({ meta, nodeId }) => nodeId !== "" && meta.createdAtMs >= stoppedAtMs);
    return !hasReturned && task.meta.createdAtMs <= phaseAtMs + RETURN_WINDOW_MS;
  })?.sourceNodeId;
}
