// What moves mean for the rules of other passes.

import { isReason } from "../../../../proto/base/reason.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedService } from "../../../../proto/model/objects.ts";
import { drainMovesVolumes, hasMoveFailed, isMoveActive } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import { dataSourceOf } from "../../../../proto/model/volume/storage.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";

/** Whether the service's data is moving or about to, so that no task may start without it, whatever the policy. */
export function followsMove(tx: ReadTx, service: NormalizedService): boolean {
  if (movesOf(tx, service).some((move) => isMoveActive(move) || isResuming(tx, service, move))) return true;
  const { spec } = service;
  const isMounted = (name: string): boolean => spec.task.container.mounts.some((mount) => dataSourceOf(mount) === name);
  return tx.nodes
    .all()
    .filter((node) => drainMovesVolumes(node) && !isDown(node))
    .flatMap(({ id }) => tx.volumes.byNode(id))
    .some(({ homeOf, name }) => homeOf.includes(spec.name) || (homeOf.length > 0 && isMounted(name)));
}

/** Returns the node on which the tasks that a move has stopped must start again, even if the volume has no home. */
export function resumingNodeOf(tx: ReadTx, service: NormalizedService, name: string): string | undefined {
  if (tx.volumeMoves.count() === 0) return undefined;
  const [latest] = movesOf(tx, service)
    .filter(({ stoppedAtMs, volumes }) => stoppedAtMs > 0 && volumes.includes(name))
    .sort((a, b) => b.stoppedAtMs - a.stoppedAtMs);
  if (latest === undefined || !(isMoveActive(latest) || isResuming(tx, service, latest))) return undefined;
  return latest.committed ? latest.targetNodeId : latest.sourceNodeId;
}

/** Returns why the node's current drain could not move the volume. */
export function drainFailureOf(tx: ReadTx, node: NormalizedNode, name: string): string | undefined {
  return tx.volumeMoves.bySource(node.id).find((move) => blocksDrain(tx, move) && move.volumes.includes(name))?.error;
}

/** Whether the move failed in a drain that is still on. Its record keeps the drain from trying again. */
export function blocksDrain(tx: ReadTx, move: NormalizedVolumeMove): boolean {
  const source = tx.nodes.get(move.sourceNodeId);
  return move.drain && hasMoveFailed(move) && source !== undefined && drainMovesVolumes(source);
}

/**
 * Whether a failed move needs no more attention: the volume has left the node where the move ended, its services were
 * removed, or the nodes that were away are back and no drain is blocked.
 */
export function isFailureOver(tx: ReadTx, move: NormalizedVolumeMove, name: string): boolean {
  const { committed, services, sourceNodeId, targetNodeId, why } = move;
  const copy = tx.volumes.get(copyId({ name, nodeId: committed ? targetNodeId : sourceNodeId }));
  if (copy === undefined || copy.stale) return true;
  if (services.length > 0 && services.every((each) => liveServiceNamed(tx, each) === undefined)) return true;
  const nodes = [sourceNodeId, targetNodeId].flatMap((id) => tx.nodes.get(id) ?? []);
  const areBack = nodes.every((node) => !isDown(node) && !node.description.shuttingDown);
  return isReason(why, "node-down") && areBack && !blocksDrain(tx, move);
}

function movesOf(tx: ReadTx, { spec }: NormalizedService): NormalizedVolumeMove[] {
  return tx.volumeMoves.all().filter(({ services }) => services.includes(spec.name));
}

/** Whether a failed move stopped the service's tasks, and none has run since. */
function isResuming(tx: ReadTx, service: NormalizedService, move: NormalizedVolumeMove): boolean {
  const { stoppedAtMs } = move;
  if (!hasMoveFailed(move) || stoppedAtMs === 0 || service.meta.createdAtMs > move.phaseAtMs) return false;
  return !tx.tasks
    .byService(service.id)
    .some(({ meta, runningAtMs }) => meta.createdAtMs >= stoppedAtMs && runningAtMs > 0);
}
