// Drives volume moves: creates those of drains, advances each as far as it can go, and removes spent jobs and old
// records. orchestrator/move-tasks.ts does what the phases require of tasks. Moves are few, so any change checks them
// all.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { because } from "../../../../proto/base/reason.ts";
import { VolumeMove_Phase } from "../../../../proto/gen/volume-moves.ts";
import { isDown } from "../../../../proto/model/node.ts";
import { drainMovesVolumes, hasMoveFailed, isMoveActive } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { type NewId, type Pass, earlier } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { nextShutdownMove } from "../failover/shutdown.ts";
import { spentJobsOf } from "./copy-jobs.ts";
import { blocksDrain } from "./holds.ts";
import { failMove, inPhase } from "./outcome.ts";
import { stepOf } from "./phases.ts";
import { startDrainMoves } from "./start.ts";
import type { MoveRun } from "./step.ts";

/** Targets that a drain or a shutdown tries for one move. */
const TARGETS_MAX = 3;
const FINISHED_MAX = 50;
const FINISHED_AGE_MAX_MS = 7 * 86_400_000;
/** A step writes, for each volume, at most two copies, their epoch jobs and a new job. */
const CHANGES_PER_VOLUME = 5;

export class MovePass implements Pass {
  readonly name = "moves";
  readonly carriesOn = true;
  readonly #newId: NewId;
  /** IDs of nodes that are drained with their volumes. */
  readonly #draining = new Set<string>();
  #wakeAt: UnixMs | null = null;
  #hasChanged = true;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    this.#hasChanged = true;
    if (event.kind === "node" && drainMovesVolumes(event.object)) this.#draining.add(event.object.id);
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    if (!this.#hasChanged && (this.#wakeAt === null || this.#wakeAt > now)) return this.#wakeAt;
    this.#hasChanged = false;
    const run = { now, stalls, newId: this.#newId };
    const times = [...this.#draining].map((id) => (this.#drain(tx, id, limit) ? null : now));
    const moves = tx.volumeMoves
      .all()
      .toSorted((a, b) => a.meta.createdAtMs - b.meta.createdAtMs || (orderKeyOf(a) < orderKeyOf(b) ? -1 : 1));
    for (const move of moves.filter(isMoveActive)) times.push(advance(tx, move, { ...run, limit }));
    if (moves.length > 0) times.push(tidy(tx, { now, limit }));
    this.#wakeAt = earlier(times);
    return this.#wakeAt;
  }

  /** Returns false if the transaction is full. */
  #drain(tx: WriteTx, id: string, limit: number): boolean {
    const node = tx.nodes.get(id);
    if (node !== undefined && drainMovesVolumes(node)) return startDrainMoves(tx, node, { limit, newId: this.#newId });
    this.#draining.delete(id);
    return true;
  }
}

/**
 * Orders moves that were created together. Their IDs are random, and a drain's moves must choose their targets in the
 * order that its plan predicted.
 */
function orderKeyOf({ sourceNodeId, volumes }: NormalizedVolumeMove): string {
  return `${sourceNodeId} ${volumes[0]}`;
}

/** Takes one step. Its commit causes the next. */
function advance(tx: WriteTx, move: NormalizedVolumeMove, run: MoveRun & { readonly limit: number }): UnixMs | null {
  const { limit, now } = run;
  // A large group exceeds the run's limit, but fits into a transaction that is nearly empty.
  if (!tx.fits(Math.max(limit - CHANGES_PER_VOLUME * move.volumes.length, limit / 5), [move])) return now;
  const step = stepOf(tx, move, run);
  if (step.kind === "next") {
    if (step.move !== move) tx.volumeMoves.update(step.move);
    return step.wakeAt ?? null;
  }
  const { blamesTarget, error } = step;
  const nodes = [move.sourceNodeId, move.targetNodeId].flatMap((id) => tx.nodes.get(id) ?? []);
  const hasLostNode = nodes.some((node) => isDown(node) || node.description.shuttingDown);
  const why = step.why ?? (hasLostNode ? because("node-down") : undefined);
  // Once tasks were stopped, another attempt would stop them again.
  const mayRetry = move.drain && blamesTarget === true && move.stoppedAtMs === 0;
  const triedNodeIds = [...move.triedNodeIds, move.targetNodeId];
  const fresh = { targetNodeId: "", targetHostname: "", startedAtMs: 0, rounds: 0, jobIds: [], triedNodeIds, error };
  const hasTries = triedNodeIds.length < TARGETS_MAX;
  if (mayRetry && hasTries) {
    tx.volumeMoves.update({ ...inPhase(move, VolumeMove_Phase.PREPARING, now), ...fresh });
    return null;
  }
  const ended = failMove(tx, move, { error, why, now });
  tx.volumeMoves.update(ended);
  const next = hasTries && (blamesTarget === true || move.committed) ? nextShutdownMove(tx, ended, run) : undefined;
  if (next !== undefined) tx.volumeMoves.create(next);
  return null;
}

/** Returns when the next record expires. */
function tidy(tx: WriteTx, { limit, now }: { readonly limit: number; readonly now: UnixMs }): UnixMs | null {
  for (const job of tx.volumeMoves.all().flatMap((move) => spentJobsOf(tx, move))) {
    if (!tx.fits(limit, [job])) return now;
    tx.volumeJobs.remove(job.id);
  }
  const finished = tx.volumeMoves
    .all()
    .filter((move) => !isMoveActive(move) && !blocksDrain(tx, move) && tx.volumeJobs.byOwner(move.id).length === 0)
    .sort((a, b) => b.phaseAtMs - a.phaseAtMs);
  // Failed and completed moves are counted apart, so that a large drain cannot push out a failure.
  const kept = [...Map.groupBy(finished, hasMoveFailed).values()]
    .flatMap((moves) => moves.slice(0, FINISHED_MAX))
    .filter(({ phaseAtMs }) => phaseAtMs + FINISHED_AGE_MAX_MS > now);
  for (const move of finished.filter((each) => !kept.includes(each))) {
    if (!tx.fits(limit, [move])) return now;
    tx.volumeMoves.remove(move.id);
  }
  return earlier(kept.map(({ phaseAtMs }) => phaseAtMs + FINISHED_AGE_MAX_MS));
}
