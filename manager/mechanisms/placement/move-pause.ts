// Decides when a volume move holds back a service's update. The scheduler then places tasks by their own spec.

import { equalValues } from "../../../proto/base/equal.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { isPaused } from "../../../proto/model/service/update-plan.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { hasMoveFailed, isPausing } from "../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../proto/model/volume/objects.ts";
import { revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/**
 * Whether a move keeps the service's tasks at their versions: while they are stopped and, if it fails, until they run
 * on the source again.
 */
export function isPausedByMove(tx: ReadTx, service: NormalizedService): boolean {
  return movesOf(tx, service).some((move) => isPausing(move) || returningTaskOf(tx, service, move) !== undefined);
}

/** Returns a task of an earlier version that has not run since its move failed, with the time of that failure. */
export function pendingReturnOf(
  tx: ReadTx,
  service: NormalizedService,
): { readonly task: NormalizedTask; readonly sinceMs: number } | undefined {
  for (const move of movesOf(tx, service)) {
    const task = returningTaskOf(tx, service, move);
    if (task !== undefined) return { task, sinceMs: move.phaseAtMs };
  }
  return undefined;
}

function returningTaskOf(
  tx: ReadTx,
  service: NormalizedService,
  move: NormalizedVolumeMove,
): NormalizedTask | undefined {
  const { committed, stoppedAtMs } = move;
  if (!hasMoveFailed(move) || committed || stoppedAtMs === 0 || isReleased(tx, service, move)) return undefined;
  return tx.tasks
    .byService(service.id)
    .filter(({ desiredState, status }) => wantsToRun(desiredState) && status.state < TaskState.RUNNING)
    .find(({ meta, specVersion }) => meta.createdAtMs >= stoppedAtMs && specVersion !== service.specVersion);
}

/**
 * The wait ends if there is nothing to return to. Changing or resuming the service ends it too, because the old version
 * may be broken. If the new version cannot run on the source, only a new task spec counts.
 */
function isReleased(
  tx: ReadTx,
  service: NormalizedService,
  { phaseAtMs, sourceNodeId: nodeId, volumes }: NormalizedVolumeMove,
): boolean {
  const isCurrent = (name: string): boolean =>
    tx.volumes.byName(name).some((copy) => copy.nodeId === nodeId && !copy.stale);
  const source = tx.nodes.get(nodeId);
  if (source === undefined || !volumes.every(isCurrent)) return true;
  if (service.meta.updatedAtMs <= phaseAtMs || isPaused(service.updateStatus)) return false;
  if (meetsPlacement(source, service.spec.task.placement)) return true;
  const before = revisionsOf(tx, service.id).find(({ meta }) => meta.createdAtMs <= phaseAtMs);
  return !equalValues(before?.spec.task, service.spec.task);
}

function movesOf(tx: ReadTx, { spec }: NormalizedService): readonly NormalizedVolumeMove[] {
  return tx.volumeMoves.count() === 0
    ? []
    : tx.volumeMoves.all().filter(({ services }) => services.includes(spec.name));
}
