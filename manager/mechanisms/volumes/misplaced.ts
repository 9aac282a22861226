// Detects a task that is on the wrong copy of a volume, because an operator chose another copy, forgot this one, or set
// policy `wait` before the task could start without its data. A task also counts as misplaced if it must join a service
// on another node (links/following.ts).

import { VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { copyId, isHome } from "./copies.ts";
import { isSeparated } from "./links/following.ts";
import { obstacleFor, waitsForVolumes } from "./obstacle.ts";
import { requirementsOf, storedHomeOf } from "./requirements.ts";
import { hasStarted, usesOf } from "./uses.ts";

export function isMisplaced(tx: ReadTx, service: NormalizedService, task: NormalizedTask): boolean {
  if (isPlaceholder(task)) return false;
  if (isSeparated(tx, service, task)) return true;
  if (task.volumes?.movesHome === true) return !hasStarted(task) && waitsForVolumes(tx, service);
  const isWrong = usesOf(service, task).some(({ isOwner, name }) => {
    const here = tx.volumes.get(copyId({ name, nodeId: task.nodeId }));
    if (here?.shared === true) return false;
    const home = isOwner ? storedHomeOf(tx, service, name) : undefined;
    if (home !== undefined) return home.nodeId !== task.nodeId;
    if (isOwner) return here?.stale === true;
    // A reader follows a home that has moved, unless it was placed here because no better node was available.
    const follows = requirementsOf(tx, service, task).some((each) => each.name === name && each.copies.some(isHome));
    return here?.stale === true && follows && (task.volumes?.warning ?? "") === "";
  });
  // With policy `empty`, moving is pointless if the successor cannot reach the right copy either.
  return isWrong && (waitsForVolumes(tx, service) || obstacleFor(tx, service, task) === undefined);
}

/**
 * Whether the task's writes are lost, because a newer copy is active. A restored state may be wrong about that, so this
 * is false until the node has reported its volumes again.
 */
export function writesToRetiredCopy(tx: ReadTx, service: NormalizedService, task: NormalizedTask): boolean {
  if (tx.nodes.get(task.nodeId)?.volumesUnreported === true) return false;
  return usesOf(service, task).some(({ isOwner, name }) => {
    const here = tx.volumes.get(copyId({ name, nodeId: task.nodeId }));
    return isOwner && here?.stale === true && here.disk?.state === VolumeDisk_State.RETIRED;
  });
}
