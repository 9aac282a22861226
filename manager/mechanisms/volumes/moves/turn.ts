// The queue of moves. A drain's move gets its target when its turn comes.

import { nodeName } from "../../../../proto/model/node.ts";
import { epochOf } from "../../../../proto/model/volume/epoch.ts";
import { isBeforeCommit } from "../../../../proto/model/volume/move.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyOn } from "../copies.ts";
import { groupsOn, servicesOf } from "./group.ts";
import { whyStuck } from "./source.ts";
import { type MoveRun, type Step, failed, next, waitFor } from "./step.ts";
import { bookAfterMoves, chooseTarget } from "./target.ts";
import { volumeBlocker } from "../operations/sources.ts";
import { describe } from "../../../operations/blockers.ts";

/** Moves that copy at once, from or to one node and in the cluster. */
const NODE_MOVES_MAX = 2;
const CLUSTER_MOVES_MAX = 16;
/** How long a move waits for a restore or a failover of its volumes. */
const OPERATION_MAX_MS = 600_000;

/** The wait for other moves needs no limit of its own, because each of them has one. */
export function awaitTurn(tx: ReadTx, move: NormalizedVolumeMove, source: NormalizedNode, run: MoveRun): Step {
  const running = tx.volumeMoves.all().filter((other) => isBeforeCommit(other) && other.startedAtMs > 0);
  const isFull = (id: string): boolean =>
    running.filter(({ sourceNodeId, targetNodeId }) => sourceNodeId === id || targetNodeId === id).length >=
    NODE_MOVES_MAX;
  const sharesName = running.some(({ volumes }) => volumes.some((name) => move.volumes.includes(name)));
  if (running.length >= CLUSTER_MOVES_MAX || isFull(source.id) || isFull(move.targetNodeId) || sharesName)
    return next(move.waiting === "other moves" ? move : { ...move, waiting: "other moves" });
  const group = groupsOn(tx, source)(move.volumes);
  const stuck = whyStuck(tx, group);
  if (stuck !== undefined) return failed(stuck);
  const [operation] = group.volumes.flatMap(
    (name) => volumeBlocker(tx, { kind: "move", volume: name, overrides: ["move"] }) ?? [],
  );
  if (operation !== undefined) {
    const what = `another operation: ${describe(operation)}`;
    return waitFor(move, { from: move.phaseAtMs, limitMs: OPERATION_MAX_MS, what }, run);
  }
  const current = { ...move, volumes: group.volumes, services: servicesOf(group), waiting: "" };
  if (move.targetNodeId === "") {
    const target = chooseTarget(tx, group, { book: bookAfterMoves(tx), now: run.now, tried: move.triedNodeIds });
    if (typeof target === "string") return failed(move.error === "" ? target : move.error);
    return next({ ...current, targetNodeId: target.id, targetHostname: nodeName(target), error: "" });
  }
  // The group has grown while it waited, so it may now overlap another move.
  if (group.volumes.length > move.volumes.length) return next(current);
  const epochs = group.volumes.map((name) => epochOf(copyOn(tx, source, name)));
  return next({ ...current, epochs, startedAtMs: run.now, phaseAtMs: run.now });
}
