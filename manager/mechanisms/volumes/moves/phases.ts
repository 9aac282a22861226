// Advances a move by one step. Before the commit, every step first checks again all that was true at the start.

import { VolumeMove_Phase } from "../../../../proto/gen/volume-moves.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { awaitsActivation, epochOf } from "../../../../proto/model/volume/epoch.ts";
import { drainMovesVolumes, isInPlace, CANCELLED } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyId, copyOn } from "../copies.ts";
import { awaitRound, whyMixedUp, withNewRound } from "./copy-jobs.ts";
import { type MoveGroup, groupsOn, servicesOf } from "./group.ts";
import { commitMove, inPhase, isReversible } from "./outcome.ts";
import { awaitProtection } from "./protected-target.ts";
import { arrivalOf, indispensable, preparationError, stopLimitMs, unprepared } from "./readiness.ts";
import { whyStuck } from "./source.ts";
import { type MoveRun, type Step, failed, next, waitFor } from "./step.ts";
import { isLeftByMove, whyUnfit } from "./target.ts";
import { tasksOnSource } from "./tasks.ts";
import { awaitTurn } from "./turn.ts";

const { COMPLETE, COPYING, FINISHING, PREPARING, STARTING, STOPPING } = VolumeMove_Phase;
/** How long tasks may keep a move waiting, before they stop and after the commit. */
const TASKS_MAX_MS = 600_000;
/** A longer round has left many changes behind, so another one shortens the pause. */
const LONG_ROUND_MS = 30_000;
const ROUNDS_MAX = 3;

interface Checked {
  readonly move: NormalizedVolumeMove;
  readonly group: MoveGroup;
  readonly target: NormalizedNode;
}

export function stepOf(tx: WriteTx, move: NormalizedVolumeMove, run: MoveRun): Step {
  const mixedUp = whyMixedUp(tx, move);
  if (mixedUp !== undefined && isReversible(tx, move)) return failed(mixedUp);
  if (move.phase === STARTING) return starting(tx, move, run);
  const source = tx.nodes.get(move.sourceNodeId);
  if (source === undefined) return failed(`node ${move.sourceHostname} was removed from the cluster`);
  if (move.drain && !drainMovesVolumes(source)) return { kind: "failed", ...CANCELLED };
  if (move.startedAtMs === 0) return awaitTurn(tx, move, source, run);
  const group = groupsOn(tx, source)(move.volumes);
  const stuck = whyChanged(tx, move, group) ?? whyStuck(tx, group, move.phase === FINISHING);
  if (stuck !== undefined) return failed(stuck);
  const target = tx.nodes.get(move.targetNodeId);
  if (target === undefined) return failed(`node ${move.targetHostname} was removed from the cluster`, true);
  const unfit = whyUnfit(tx, group, target) ?? preparationError(tx, move);
  if (unfit !== undefined) return failed(unfit, true);
  const services = servicesOf(group);
  if (services.join() !== move.services.join()) return next({ ...move, services });
  if (move.phase === PREPARING || move.phase === COPYING) return copying(tx, { move, group, target }, run);
  if (move.phase === STOPPING) return stopping(tx, move, run);
  // The source's seal is what guarantees that nothing writes during the final copy. This check only catches a task that
  // came back with its node.
  if (tasksOnSource(tx, move).length > 0) return failed(`a task is still using the volume on ${move.sourceHostname}`);
  return awaitRound(tx, move, run) ?? next(commitMove(tx, move, { now: run.now, source, target }));
}

function whyChanged(tx: ReadTx, move: NormalizedVolumeMove, { source, volumes }: MoveGroup): string | undefined {
  const added = volumes.find((name) => !move.volumes.includes(name));
  if (added !== undefined) return `a service now also uses volume ${added}: start the move again`;
  const changed = move.volumes.find((name, index) => {
    const copy = tx.volumes.get(copyId({ name, nodeId: source.id }));
    return copy === undefined || copy.stale || epochOf(copy) !== move.epochs[index];
  });
  return changed && `volume ${changed} on ${move.sourceHostname} was removed, given up or replaced meanwhile`;
}

function copying(tx: WriteTx, { group, move, target }: Checked, run: MoveRun): Step {
  const { newId, now } = run;
  const round = move.phase === COPYING ? awaitRound(tx, move, run) : undefined;
  if (round !== undefined) return round;
  const jobs = move.jobIds.flatMap((id) => tx.volumeJobs.get(id) ?? []);
  const from = Math.max(move.phaseAtMs, ...jobs.map(({ status }) => status.changedAtMs));
  const pending = unprepared(tx, group, move);
  if (pending !== undefined)
    return waitFor(move, { what: pending.what, from: Math.max(from, pending.changedAtMs), limitMs: TASKS_MAX_MS }, run);
  const needed = move.phase === COPYING ? indispensable(tx, group) : pendingRetirement(tx, move, target);
  if (needed !== undefined) return waitFor(move, { what: needed, from, limitMs: TASKS_MAX_MS }, run);
  const isBehind =
    now - move.phaseAtMs > LONG_ROUND_MS && move.rounds < ROUNDS_MAX && tasksOnSource(tx, move).length > 0;
  if (move.phase === COPYING && !isBehind) return next({ ...inPhase(move, STOPPING, now), stoppedAtMs: now });
  return next(withNewRound(tx, { ...inPhase(move, COPYING, now), rounds: move.rounds + 1 }, newId));
}

function pendingRetirement(tx: ReadTx, move: NormalizedVolumeMove, target: NormalizedNode): string | undefined {
  const left = move.volumes.find((name) => isLeftByMove(tx, copyOn(tx, target, name)));
  return left && `${move.targetHostname} to retire its earlier copy of volume ${left}`;
}

function stopping(tx: WriteTx, move: NormalizedVolumeMove, run: MoveRun): Step {
  const tasks = tasksOnSource(tx, move);
  if (tasks.length === 0) return next(withNewRound(tx, inPhase(move, FINISHING, run.now), run.newId));
  const [first] = tasks.map(taskName).sort();
  return waitFor(move, { what: `${first} to stop`, from: move.phaseAtMs, limitMs: stopLimitMs(tx, tasks) }, run);
}

function starting(tx: ReadTx, move: NormalizedVolumeMove, run: MoveRun): Step {
  const arrival = arrivalOf(tx, move);
  const hasFailed = arrival !== undefined && "error" in arrival;
  if (move.holdsTasks === true && !hasFailed) return awaitProtection(tx, move, run);
  if (arrival === undefined) return next(inPhase(move, COMPLETE, run.now));
  const step =
    "error" in arrival
      ? failed(arrival.error)
      : waitFor(move, { what: arrival.what, from: move.phaseAtMs, limitMs: TASKS_MAX_MS }, run);
  return step.kind === "failed" && !isInPlace(move) && !isReversible(tx, move)
    ? failed(`${step.error}; ${wayBack(tx, move)}`)
    : step;
}

function wayBack(tx: ReadTx, { sourceHostname, targetHostname, targetNodeId, volumes }: NormalizedVolumeMove): string {
  const target = tx.nodes.get(targetNodeId);
  const isUsable = target !== undefined && !volumes.some((name) => awaitsActivation(copyOn(tx, target, name)));
  const use = volumes.map((name) => `"tsswarm volume use ${name} ${sourceHostname}"`).join(" and ");
  const move = isUsable ? `move it back with "tsswarm volume move ${volumes[0]} ${sourceHostname}", or ` : "";
  return `the data now belongs on ${targetHostname}: fix the cause, ${move === "" ? "or " : move}return to the copy from before the move with ${use}`;
}
