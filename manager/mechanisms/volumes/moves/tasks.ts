// Finds the tasks that a move affects, and the move that a task waits for.

import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { isTerminal } from "../../../../proto/model/task/state.ts";
import { isBeforeCommit, isPlaceholder, volumesText } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import { mountsAny } from "../../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { requirementsOf } from "../requirements.ts";

/** The tasks that have, or may get, a container on the source's copies. */
export function tasksOnSource(tx: ReadTx, { sourceNodeId, volumes }: NormalizedVolumeMove): readonly NormalizedTask[] {
  return tx.tasks
    .byNode(sourceNodeId)
    .filter((task) => !isTerminal(task.status.state) && !isPlaceholder(task) && mountsAny(task, volumes));
}

/** Returns the uncommitted move whose source the task would use. */
export function moveAwaitedBy(
  tx: ReadTx,
  service: NormalizedService,
  task: NormalizedTask,
): NormalizedVolumeMove | undefined {
  if (tx.volumeMoves.count() === 0) return undefined;
  return tx.volumeMoves.all().find((move) => {
    if (!isBeforeCommit(move) || !mountsAny(task, move.volumes)) return false;
    if (move.services.includes(service.spec.name)) return true;
    const source = tx.nodes.get(move.sourceNodeId);
    const required = requirementsOf(tx, service, task).filter(({ name }) => move.volumes.includes(name));
    if (required.length > 0) return required.some(({ copies }) => copies.some(({ nodeId }) => nodeId === source?.id));
    return source !== undefined && meetsPlacement(source, service.spec.task.placement);
  });
}

/** Returns the committed move that keeps the task off its target. */
export function moveHolding(tx: ReadTx, task: NormalizedTask): NormalizedVolumeMove | undefined {
  if (tx.volumeMoves.count() === 0) return undefined;
  return tx.volumeMoves.all().find(({ holdsTasks, volumes }) => holdsTasks === true && mountsAny(task, volumes));
}

export function waitingForMove({ sourceHostname, targetHostname, volumes }: NormalizedVolumeMove): string {
  const to = targetHostname === "" ? "" : ` to ${targetHostname}`;
  return `it is waiting for ${volumesText(volumes)} to move from ${sourceHostname}${to}`;
}
