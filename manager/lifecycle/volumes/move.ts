// `volume move`: checks and records a move, which the leader's passes then carry out, or cancels one.

import { exhausted, invalid, notFound, preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import {
  type CancelVolumeMoveRequest,
  type MoveVolumeRequest,
  type MoveVolumeResponse,
  type VolumeMove,
  VolumeMove_Phase,
} from "../../../proto/gen/volume-moves.ts";
import { VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { newId } from "../../../proto/model/ids.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { diskStateOf, lineageOf } from "../../../proto/model/volume/epoch.ts";
import { isMoveActive, CANCELLED } from "../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../proto/model/volume/objects.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { copyOn, hostOf, isHome } from "../../mechanisms/volumes/copies.ts";
import { type MoveGroup, groupsOn } from "../../mechanisms/volumes/moves/group.ts";
import { failMove, isReversible } from "../../mechanisms/volumes/moves/outcome.ts";
import { arrivalOf } from "../../mechanisms/volumes/moves/readiness.ts";
import { whyNotCurrent } from "../../mechanisms/volumes/moves/source.ts";
import { OPEN_MOVES_MAX, newMove, openMoveCount } from "../../mechanisms/volumes/moves/start.ts";
import { checkMove } from "../../mechanisms/volumes/moves/check.ts";
import { nodesOf } from "../../mechanisms/volumes/obstacle.ts";
import { adviceFor } from "../../mechanisms/volumes/remedies/remedies.ts";
import { findNode } from "../nodes/nodes.ts";
import type { NodeQueryDeps } from "../../mechanisms/calls/query-nodes.ts";
import { plannedVolumes } from "./plan-moves.ts";
import { checkVolumeStart } from "../../mechanisms/volumes/operations/sources.ts";

type Request = Omit<MoveVolumeRequest, "dryRun">;

export async function moveVolume(
  deps: NodeQueryDeps & { readonly store: Store; readonly random: Random },
  request: MoveVolumeRequest,
  signal: AbortSignal,
): Promise<MoveVolumeResponse> {
  if (!request.dryRun) return { move: await deps.store.update((tx) => startMove(tx, request, newId(deps.random))) };
  const view = deps.store.view();
  if (arrivedOn(view, request) !== undefined) return { plan: { volumes: [] } };
  return {
    plan: { volumes: await plannedVolumes(deps, [checked(view, request)], signal) },
  };
}

/** A client can repeat its request: it gets the move in progress, or one that only waits for the tasks to run. */
export function startMove(tx: WriteTx, request: Request, id: string): NormalizedVolumeMove {
  checkVolumeName(request.name);
  const { id: targetId } = findNode(tx, request.nodeRef);
  const same = movesOf(tx, request).find(({ targetNodeId }) => targetNodeId === targetId);
  if (same !== undefined) return same;
  const move = { ...requestedMove(tx, request, id), author: tx.author };
  if (!isMoveActive(move)) return move;
  if (openMoveCount(tx) >= OPEN_MOVES_MAX)
    throw exhausted(`${OPEN_MOVES_MAX} moves are in progress: wait until some have finished`);
  tx.volumeMoves.create(move);
  return move;
}

function requestedMove(tx: WriteTx, request: Request, id: string): NormalizedVolumeMove {
  const target = arrivedOn(tx, request);
  if (target === undefined) {
    const { group, target: node } = checked(tx, request);
    return newMove(group, { id, now: tx.atMs, target: node });
  }
  const volumes = [request.name];
  const move = newMove({ ...groupsOn(tx, target)(volumes), volumes }, { id, now: tx.atMs, target });
  const arrival = arrivalOf(tx, move);
  if (arrival !== undefined && "error" in arrival)
    throw preconditionError(`volume ${request.name} is already on ${nodeName(target)}, but ${arrival.error}`);
  const phase = arrival === undefined ? VolumeMove_Phase.COMPLETE : VolumeMove_Phase.STARTING;
  return { ...move, phase, committed: true, startedAtMs: tx.atMs };
}

/** Returns the requested node if it already has the usable current copy, and nothing is about to take that away. */
function arrivedOn(tx: ReadTx, request: Request): NormalizedNode | undefined {
  const { name, nodeRef } = request;
  checkVolumeName(name);
  const target = findNode(tx, nodeRef);
  const [from, to] = [copyOn(tx, sourceOf(tx, request), name), copyOn(tx, target, name)];
  const lineage = from.retirement?.lineage ?? lineageOf(from);
  if (from.id !== to.id && !(from.stale && !to.stale && lineage !== "" && lineage === lineageOf(to))) return undefined;
  checkVolumeStart(tx, { kind: "activation", volume: name });
  const reason = whyNotCurrent(tx, to, { host: nodeName(target), maySeal: false });
  if (reason !== undefined) throw preconditionError(reason);
  return target;
}

export function cancelVolumeMove(tx: WriteTx, request: CancelVolumeMoveRequest): VolumeMove {
  const { name } = request;
  checkVolumeName(name);
  const moves = movesOf(tx, request);
  const [move = moves[0], ...others] = moves.filter((each) => isReversible(tx, each));
  if (move === undefined) throw notFound(`volume ${name} is not being moved`);
  if (others.length > 0) throw invalid(`volume ${name} is being moved from several nodes: choose one with --from`);
  if (!isReversible(tx, move))
    throw preconditionError(
      `volume ${name} is already on ${move.targetHostname}: when its tasks run, move it back with "tsswarm volume move ${name} ${move.sourceHostname}"`,
    );
  const cancelled = failMove(tx, move, { ...CANCELLED, now: tx.atMs });
  tx.volumeMoves.update(cancelled);
  return cancelled;
}

function movesOf(tx: ReadTx, { fromRef, name }: CancelVolumeMoveRequest): readonly NormalizedVolumeMove[] {
  const moves = fromRef === "" ? tx.volumeMoves.all() : tx.volumeMoves.bySource(findNode(tx, fromRef).id);
  return moves.filter((move) => isMoveActive(move) && move.volumes.includes(name));
}

function checked(tx: ReadTx, request: Request): { readonly group: MoveGroup; readonly target: NormalizedNode } {
  const { name, nodeRef } = request;
  const target = findNode(tx, nodeRef);
  const source = sourceOf(tx, request);
  const group = groupsOn(tx, source)([name]);
  checkMove(tx, { group, name, target });
  return { group, target };
}

/** The home or, for a volume that has none, the only current copy. */
function sourceOf(tx: ReadTx, { fromRef, name }: Request): NormalizedNode {
  const from = fromRef === "" ? undefined : findNode(tx, fromRef);
  let copies = tx.volumes.byName(name).filter(({ nodeId }) => from === undefined || nodeId === from.id);
  const preferences: readonly ((copy: (typeof copies)[number]) => boolean)[] = [
    isHome,
    (copy) => !copy.stale && diskStateOf(copy) === VolumeDisk_State.ACTIVE,
    ({ hasData, shared }) => hasData || shared,
  ];
  for (const prefers of preferences) if (copies.some(prefers)) copies = copies.filter(prefers);
  const [copy] = copies;
  if (copy === undefined) {
    const who = from === undefined ? "no node has a" : `node ${nodeName(from)} has no`;
    throw notFound(`${who} volume ${name}: "tsswarm volume ls --cluster" lists the copies`);
  }
  if (copies.length > 1 && !copies.every(({ shared }) => shared))
    throw invalid(`volume ${name} has copies on ${nodesOf(tx, copies)}: choose one with --from`);
  const node = tx.nodes.get(copy.nodeId);
  if (node !== undefined) return node;
  throw preconditionError(
    `volume ${name} is on ${hostOf(tx, copy)}, which was removed from the cluster: ${adviceFor(tx, copy)}`,
  );
}
