// Creates moves: on request, and for the homes on a node that is drained with --move-volumes.

import { VolumeMove } from "../../../../proto/gen/volume-moves.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { withMeta } from "../../../../proto/model/service/stack.ts";
import { isBeforeCommit, isMoveActive } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import type { NewId } from "../../passes/pass.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { isHomeInUse } from "../copies.ts";
import { type MoveGroup, groupsOn, servicesOf } from "./group.ts";
import { blocksDrain } from "./holds.ts";
import { GROUP_VOLUMES_MAX, whyPerNode } from "./source.ts";

/** Moves in progress, including queued ones and those that block a drain. A drain creates more as they finish. */
export const OPEN_MOVES_MAX = 100;
/** Leaves room in a request's transaction for the node and the cluster object. */
const CHANGES_MAX = 190;

export function openMoveCount(tx: ReadTx): number {
  return tx.volumeMoves.all().filter((move) => isMoveActive(move) || blocksDrain(tx, move)).length;
}

/** Without a target, the move belongs to a drain. */
export function newMove(
  group: MoveGroup,
  { id, now, target }: { readonly id: string; readonly now: number; readonly target?: NormalizedNode },
): NormalizedVolumeMove {
  const { source, volumes } = group;
  const to = target === undefined ? { drain: true } : { targetNodeId: target.id, targetHostname: nodeName(target) };
  const from = { sourceNodeId: source.id, sourceHostname: nodeName(source) };
  return withMeta(VolumeMove.create({ id, volumes, services: servicesOf(group), phaseAtMs: now, ...from, ...to }));
}

/** The groups of the node's homes that services use, except those with a volume in `skipped`. */
export function homeGroupsOn(tx: ReadTx, node: NormalizedNode, skipped: readonly string[] = []): readonly MoveGroup[] {
  const seen = new Set(skipped);
  const names = tx.volumes
    .byNode(node.id)
    .flatMap((copy) => (!seen.has(copy.name) && isHomeInUse(tx, copy) ? copy.name : []));
  if (names.length === 0) return [];
  const groupOf = groupsOn(tx, node);
  return names.sort().flatMap((name) => {
    if (seen.has(name)) return [];
    const group = groupOf([name]);
    const isTaken = group.volumes.some((each) => seen.has(each));
    for (const each of group.volumes) seen.add(each);
    // If the service now has a copy of the volume on every node, its former home ties no task to this node and need not
    // move.
    const isPerNode = group.members.length === 0 && whyPerNode(tx, group) !== undefined;
    return isTaken || isPerNode ? [] : [group];
  });
}

/** Returns false if the transaction is full. */
export function startDrainMoves(
  tx: WriteTx,
  node: NormalizedNode,
  { limit, newId }: { readonly limit: number; readonly newId: NewId },
): boolean {
  const room = OPEN_MOVES_MAX - openMoveCount(tx);
  if (room <= 0) return true;
  const covered = tx.volumeMoves
    .bySource(node.id)
    .flatMap((move) => (isBeforeCommit(move) || blocksDrain(tx, move) ? move.volumes : []));
  for (const group of homeGroupsOn(tx, node, covered).slice(0, room)) {
    // A group that is too large fails at its turn, when it is computed again.
    const volumes = group.volumes.slice(0, GROUP_VOLUMES_MAX);
    const move = newMove({ ...group, volumes }, { id: newId(), now: tx.atMs });
    if (!tx.fits(limit, [move])) return false;
    tx.volumeMoves.create(move);
  }
  return true;
}

/** Begins a drain's moves in the request's own transaction, so that its client sees them. Failed ones are retried. */
export function restartDrainMoves(tx: WriteTx, node: NormalizedNode, newId: NewId): void {
  for (const move of tx.volumeMoves.bySource(node.id))
    if (move.drain && !isMoveActive(move) && tx.fits(CHANGES_MAX, [move]))
      tx.volumeMoves.update({ ...move, drain: false });
  startDrainMoves(tx, node, { limit: CHANGES_MAX, newId });
}
