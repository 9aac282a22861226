// Decides when a volume move holds back a service's update. The scheduler then places tasks by their own spec.

import type { NormalizedService, NormalizedTask } from "../../proto/model/objects.ts";
import { isPaused } from "../../proto/model/service/update-plan.ts";
import { TaskState, wantsToRun } from "../../proto/model/task/state.ts";
import { hasMoveFailed, isPausing } from "../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../proto/model/volume/objects.ts";
import type { ReadTx } from "../store/tx.ts";

/**
 * Whether a move keeps the service's tasks at their versions: while they are stopped and, if it fails, until they run on
 * the source again. A later change of the service ends that wait, because it may be what lets them start.
 */
export function isPausedByMove(tx: ReadTx, service: NormalizedService): boolean {
  return movesOf(tx, service).some(isPausing) || pendingReturnOf(tx, service) !== undefined;
}

/** Returns a task of an earlier version that has not run since its move failed, with the time of that failure. */
export function pendingReturnOf(
  tx: ReadTx,
  service: NormalizedService,
): { readonly task: NormalizedTask; readonly sinceMs: number } | undefined {
  for (const { committed, phaseAtMs, stoppedAtMs } of movesOf(tx, service).filter(hasMoveFailed)) {
    const isChanged = service.meta.updatedAtMs > phaseAtMs && !isPaused(service.updateStatus);
    if (committed || stoppedAtMs === 0 || isChanged) continue;
    const task = tx.tasks
      .byService(service.id)
      .filter(({ desiredState, status }) => wantsToRun(desiredState) && status.state < TaskState.RUNNING)
      .find(({ meta, specVersion }) => meta.createdAtMs >= stoppedAtMs && specVersion !== service.specVersion);
    if (task !== undefined) return { task, sinceMs: phaseAtMs };
  }
  return undefined;
}

function movesOf(tx: ReadTx, { spec }: NormalizedService): readonly NormalizedVolumeMove[] {
  return tx.volumeMoves.count() === 0
    ? []
    : tx.volumeMoves.all().filter(({ services }) => services.includes(spec.name));
}
