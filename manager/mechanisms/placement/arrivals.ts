// Finds the tasks that wait to follow their volumes to a node. They have no node yet, but others must leave them room.

import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { isMoveActive } from "../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../proto/model/volume/objects.ts";
import { mountedBy, mountsAny } from "../../../proto/model/volume/storage.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { NodeLoad } from "./node-load.ts";

export type Arrivals = (nodeId: string) => readonly NormalizedTask[];

/** Returns the tasks that take precedence over this one. Its own move, if any, got its target with room for them. */
export function arrivalsBefore(tx: ReadTx, task: NormalizedTask): Arrivals | undefined {
  if (tx.volumeMoves.count() === 0) return undefined;
  const moves = tx.volumeMoves.all().filter((move) => isMoveActive(move) && move.targetNodeId !== "");
  if (moves.length === 0 || follows(task, moves)) return undefined;
  const byTarget = Map.groupBy(moves, ({ targetNodeId }) => targetNodeId);
  return (nodeId) => {
    const inbound = byTarget.get(nodeId) ?? [];
    return [...new Set(inbound.flatMap(({ services }) => services))]
      .flatMap((name) => tx.tasks.byService(liveServiceNamed(tx, name)?.id ?? ""))
      .filter((other) => other.nodeId === "" && wantsToRun(other.desiredState) && follows(other, inbound));
  };
}

/** Calls `check` while those of the tasks that fit are counted on the node. */
export function withArrivals(load: NodeLoad, tasks: readonly NormalizedTask[], check: () => boolean): boolean {
  const added = tasks.filter(({ id }) => load.task(id) === undefined);
  for (const task of added)
    if (load.hasRoomFor(task))
      load.put({ ...task, generic: load.chooseGeneric(task), status: { ...task.status, state: TaskState.ASSIGNED } });
  const result = check();
  for (const { id } of added) load.drop(id);
  return result;
}

function follows(task: NormalizedTask, moves: readonly NormalizedVolumeMove[]): boolean {
  // A task without volumes belongs to the move if its service does, as a follower or a followed service.
  const isMoved = (volumes: readonly string[]): boolean => mountsAny(task, volumes) || mountedBy(task).length === 0;
  return moves.some(({ services, volumes }) => services.includes(task.serviceName) && isMoved(volumes));
}
