// Moves a volume with automatic failover to its replica before its host shuts down, which loses nothing.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isBeforeCommit } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import type { NewId } from "../../passes/pass.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { OPEN_MOVES_MAX, newMove, openMoveCount } from "../moves/start.ts";
import { switchesOn } from "../moves/switches.ts";
import { copyChangeOf } from "../operations/sources.ts";

/** Returns undefined if the volume must wait for its host instead. */
export function shutdownMove(
  tx: ReadTx,
  home: NormalizedVolumeCopy,
  { newId, now }: { readonly newId: NewId; readonly now: UnixMs },
): NormalizedVolumeMove | undefined {
  const node = tx.nodes.get(home.nodeId);
  if (node === undefined || openMoveCount(tx) >= OPEN_MOVES_MAX) return undefined;
  const found = switchesOn(tx, node).find(({ group }) => group.volumes.includes(home.name));
  if (found === undefined || found.group.volumes.some((name) => copyChangeOf(tx, name) !== undefined)) return undefined;
  return newMove(found.group, { id: newId(), now, target: found.target });
}

/** Whether the home's host is shutting down, and only a failover can take the volume to another node. */
export function isLeavingWithoutMove(tx: ReadTx, { name, protection }: NormalizedVolumeCopy): boolean {
  return protection?.shuttingDown === true && copyChangeOf(tx, name) === undefined;
}

/** Whether a node that is shutting down should wait for such a move, which may not have been created yet. */
export function awaitsShutdownMove(tx: ReadTx, node: NormalizedNode): boolean {
  const moving = tx.volumeMoves.bySource(node.id).flatMap((move) => (isBeforeCommit(move) ? move.volumes : []));
  return tx.volumes
    .byNode(node.id)
    .some(({ name, protection }) => protection !== undefined && (!protection.shuttingDown || moving.includes(name)));
}
