// Hands a volume with automatic failover over to another node before its host shuts down, which loses nothing. The
// lease stays armed, so the standby takes over if the host goes first.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isTerminal } from "../../../../proto/model/task/state.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import { isBeforeCommit, isPlaceholder } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import { failsOver } from "../../../../proto/model/volume/sized.ts";
import type { NewId } from "../../passes/pass.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { groupsOn } from "../moves/group.ts";
import { awaitsProtection, isArriving } from "../moves/protected-source.ts";
import { OPEN_MOVES_MAX, newMove, openMoveCount } from "../moves/start.ts";
import { canLeave, switchesOn } from "../moves/switches.ts";
import { bookAfterMoves, chooseTarget } from "../moves/target.ts";
import { copyChangeOf } from "../operations/sources.ts";

interface Run {
  readonly newId: NewId;
  readonly now: UnixMs;
}

/** Prefers a node with a replica. Returns undefined if the volume cannot move. */
export function shutdownMove(
  tx: ReadTx,
  home: NormalizedVolumeCopy,
  { newId, now }: Run,
): NormalizedVolumeMove | undefined {
  const node = tx.nodes.get(home.nodeId);
  if (node === undefined || openMoveCount(tx) >= OPEN_MOVES_MAX) return undefined;
  const group = groupsOn(tx, node)([home.name]);
  // A move waits for the activation that ends an earlier, failed one.
  const isBusy = group.volumes.some((name) => copyChangeOf(tx, name, ["activation"]) !== undefined);
  if (isBusy || !canLeave(tx, group)) return undefined;
  const target =
    switchesOn(tx, node).find((each) => each.group.volumes.includes(home.name))?.target ??
    chooseTarget(tx, group, { book: bookAfterMoves(tx), now, tried: [] });
  return typeof target === "string" ? undefined : newMove(group, { id: newId(), now, target });
}

/** The next attempt after a move has lost its target, if the source is shutting down. Its turn chooses the target. */
export function nextShutdownMove(
  tx: ReadTx,
  failed: NormalizedVolumeMove,
  { newId, now }: Run,
): NormalizedVolumeMove | undefined {
  const node = tx.nodes.get(failed.sourceNodeId);
  if (node === undefined || !isStopping(node) || failed.committed || !movesFailoverVolume(tx, failed)) return undefined;
  const move = newMove(groupsOn(tx, node)(failed.volumes), { id: newId(), now });
  return { ...move, drain: false, triedNodeIds: [...failed.triedNodeIds, failed.targetNodeId], error: failed.error };
}

/** Whether a node that is shutting down should leave its tasks to such a move, which may not have been created yet. */
export function awaitsShutdownMove(tx: ReadTx, node: NormalizedNode): boolean {
  return (
    tx.volumes.byNode(node.id).some(({ protection }) => protection !== undefined && !protection.shuttingDown) ||
    tx.volumeMoves.bySource(node.id).some((move) => isBeforeCommit(move) && movesFailoverVolume(tx, move))
  );
}

/**
 * Whether a node that is shutting down must stay after its tasks have stopped. A manager also stays for the other
 * hosts, because a home that loses its standby and the quorum freezes, and its tasks then cannot stop cleanly.
 */
export function awaitsHandover(tx: ReadTx, node: NormalizedNode): boolean {
  if (!node.description.shuttingDown) return false;
  const others = node.managerStatus === undefined ? [] : tx.nodes.all().filter((each) => each.id !== node.id);
  return (
    isHandingOver(tx, node) ||
    others.filter(isStopping).some((other) => isHandingOver(tx, other) || hasFencedTask(tx, other))
  );
}

/** A move returns to its source if the target fails before its tasks start, and a volume that stays needs an armed lease. */
function isHandingOver(tx: ReadTx, node: NormalizedNode): boolean {
  const mayReturn = (move: NormalizedVolumeMove): boolean => move.holdsTasks === true || isArriving(tx, move);
  const awaitsLease = (copy: NormalizedVolumeCopy): boolean =>
    awaitsActivation(copy) ? hasFailover(tx, copy.name) : awaitsProtection(copy);
  return (
    awaitsShutdownMove(tx, node) ||
    tx.volumeMoves.bySource(node.id).some((move) => mayReturn(move) && movesFailoverVolume(tx, move)) ||
    tx.volumes.byNode(node.id).some(awaitsLease)
  );
}

function hasFencedTask(tx: ReadTx, { id }: NormalizedNode): boolean {
  return tx.tasks
    .byNode(id)
    .some(
      (task) => !isTerminal(task.status.state) && !isPlaceholder(task) && task.spec.container.mounts.some(failsOver),
    );
}

function movesFailoverVolume(tx: ReadTx, { volumes }: NormalizedVolumeMove): boolean {
  return volumes.some((name) => hasFailover(tx, name));
}

/** Checks all copies, because the status follows a new home only in the next pass. */
function hasFailover(tx: ReadTx, name: string): boolean {
  return tx.volumes.byName(name).some(({ protection }) => protection !== undefined);
}

function isStopping({ description, status }: NormalizedNode): boolean {
  return description.shuttingDown && status.state !== NodeStatus_State.DOWN;
}
