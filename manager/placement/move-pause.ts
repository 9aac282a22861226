// Decides when a volume move holds back a service's update. The scheduler then places tasks by their own spec.

import type { NormalizedService } from "../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../proto/model/task/state.ts";
import { hasMoveFailed, isPausing } from "../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../proto/model/volume/objects.ts";
import type { ReadTx } from "../store/tx.ts";

/**
 * Whether a move keeps the service's tasks at their versions: while they are stopped and, if it fails, until they run on
 * the source again. A later change of the service ends that wait, because it may be what lets them start.
 */
export function isPausedByMove(tx: ReadTx, service: NormalizedService): boolean {
  if (tx.volumeMoves.count() === 0) return false;
  return tx.volumeMoves
    .all()
    .filter(({ services }) => services.includes(service.spec.name))
    .some((move) => isPausing(move) || isReturning(tx, service, move));
}

function isReturning(tx: ReadTx, service: NormalizedService, move: NormalizedVolumeMove): boolean {
  const { committed, phaseAtMs, stoppedAtMs } = move;
  if (!hasMoveFailed(move) || committed || stoppedAtMs === 0 || service.meta.updatedAtMs > phaseAtMs) return false;
  return tx.tasks
    .byService(service.id)
    .filter(({ desiredState, status }) => wantsToRun(desiredState) && status.state < TaskState.RUNNING)
    .some(({ meta, specVersion }) => meta.createdAtMs >= stoppedAtMs && specVersion !== service.specVersion);
}
