// Starts the backups that are due, assigns those of volumes to nodes, and records their results. The leader's
// BackupWorker backs up the cluster's state and applies retention.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { nextAttemptAtMs } from "../../../../proto/model/volume/backup-health.ts";
import type { NormalizedBackupState, NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { pausesBackups } from "../../../../proto/model/recovery.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { type NewId, type Pass, earlier } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";
import { createJob, hasSucceeded } from "../jobs.ts";
import { originOf } from "../origin.ts";
import { restoredCopies, withCurrentOrigin } from "./history.ts";
import { STALL_MS, failureOf, jobDeadline, noDestinationText, whyLocked } from "./jobs.ts";
import { preCommandOf } from "./pre-command.ts";
import { failed, isRunning, purposeOf, runsAdminCommand, schedulesOfRun, started, succeeded } from "./runs.ts";
import { sourceOf } from "./source.ts";
import { postponedUntilMs } from "./starting-task.ts";
import { syncStates } from "./states.ts";
import { yields } from "../operations/sources.ts";

const JOBS_MAX = 8;
const JOBS_PER_NODE_MAX = 2;
/** How long the error and the warnings of a backup without a schedule are stored. */
const UNSCHEDULED_MS = 3_600_000;
/** How long a backup of the cluster's state waits for those of volumes. */
const STATE_WAIT_MS = 15 * 60_000;

const WATCHED_KINDS: ReadonlySet<string> = new Set([
  "backupDestination",
  "backupState",
  "cluster",
  "node",
  "volume",
  "volumeJob",
  "volumeMove",
  "volumeRestore",
]);

interface Run {
  readonly tx: WriteTx;
  readonly now: UnixMs;
  readonly stalls: Stalls;
  /** The backup jobs that exist. */
  readonly jobs: Set<NormalizedVolumeJob>;
}

export class BackupPass implements Pass {
  readonly name = "backups";
  readonly #newId: NewId;
  #haveSchedulesChanged = false;
  #haveMountsChanged = false;
  #isDirty = false;
  #nextAtMs: UnixMs | null = null;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    this.#haveSchedulesChanged ||= mayChangeSchedules(event);
    this.#haveMountsChanged ||= mayChangeMounts(event);
    this.#isDirty ||= this.#haveSchedulesChanged || this.#haveMountsChanged || WATCHED_KINDS.has(event.kind);
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    if (!this.#isDirty && now < (this.#nextAtMs ?? Infinity)) return this.#nextAtMs;
    // Syncing reads every service, so a change of mounts causes it only in a cluster that uses backups.
    this.#haveSchedulesChanged ||=
      this.#haveMountsChanged && tx.backupDestinations.count() + tx.backupStates.count() > 0;
    this.#haveMountsChanged = false;
    if (this.#haveSchedulesChanged && !syncStates(tx, { limit, now, newId: this.#newId })) return now;
    this.#haveSchedulesChanged = false;
    for (const copy of restoredCopies(tx)) {
      if (!tx.fits(limit, [copy])) return now;
      tx.volumes.update(copy);
    }
    const states = tx.backupStates.all().toSorted(inTurn);
    const jobs = new Set(states.filter(isRunning).flatMap(({ id }) => tx.volumeJobs.byOwner(id)));
    const run = { tx, now, stalls, jobs };
    const times: (UnixMs | null)[] = [];
    for (const stored of states) {
      const state = withCurrentOrigin(tx, stored);
      // A step also writes at most one job, which is smaller than the state.
      if (!tx.fits(limit - 1, [state])) return now;
      if (state !== stored) tx.backupStates.update(state);
      times.push(isRunning(state) ? this.#advance(run, state) : whenIdle(run, state));
    }
    this.#isDirty = false;
    this.#nextAtMs = earlier(times);
    return this.#nextAtMs;
  }

  #advance(run: Run, state: NormalizedBackupState): UnixMs | null {
    const { jobs, now, stalls, tx } = run;
    const [job] = tx.volumeJobs.byOwner(state.id);
    if (job === undefined) return this.#assign(run, state);
    const deadline = jobDeadline(job, stalls);
    const failure = hasSucceeded(job) ? undefined : failureOf(tx, job, { isStalled: now >= deadline });
    if (failure === undefined && !hasSucceeded(job) && !isRecreated(tx, state, job)) return deadline;
    tx.volumeJobs.remove(job.id);
    jobs.delete(job);
    const { doneBytes, snapshotId, totalBytes, warnings } = job.status;
    const result = { snapshotId, warnings, sizeBytes: Math.max(doneBytes, totalBytes) };
    if (failure === undefined && snapshotId !== "") tx.backupStates.update(succeeded(state, result, now));
    else if (!hasLeft(tx, state, job) && !isRecreated(tx, state, job))
      tx.backupStates.update({
        ...failed(state, failure ?? "the node reported no backup", now),
        isErrorPrivate: runsAdminCommand(state, job) ? true : undefined,
      });
    return now;
  }

  #assign({ jobs, now, stalls, tx }: Run, state: NormalizedBackupState): UnixMs | null {
    const { id, manual, volume } = state;
    const fail = (reason: string): UnixMs => {
      tx.backupStates.update(failed(state, reason, now));
      return now;
    };
    const destination = tx.backupDestinations.get(state.destinationId);
    const unusable = destination === undefined ? noDestinationText(state.destinationName) : whyLocked(destination);
    if (unusable !== undefined) return fail(unusable);
    if (volume === "") return null;
    const source = sourceOf(tx, state);
    if (source.kind !== "ready") {
      const givesUpAtMs = stalls.deadline({ fromMs: state.startedAtMs, limitMs: STALL_MS });
      return source.kind === "waiting" && now < givesUpAtMs ? givesUpAtMs : fail(source.reason);
    }
    const { nodeId } = source.copy;
    const onNode = [...jobs].filter((job) => job.nodeId === nodeId);
    if (jobs.size >= JOBS_MAX || onNode.length >= JOBS_PER_NODE_MAX || onNode.some((job) => job.volume === volume))
      return null;
    const clusterId = tx.clusters.all()[0]?.id ?? "";
    const assigned = { ...state, run: purposeOf(state, originOf(source.copy)) };
    const first = preCommandOf(tx, assigned, source.copy);
    if ("error" in first) return fail(first.error);
    tx.backupStates.update(assigned);
    // An admin's schedule has no stack, and sorts first.
    const stack =
      manual?.stack ??
      schedulesOfRun(assigned)
        .map((each) => each.stack)
        .sort()[0] ??
      state.stack;
    const value = { destinationId: state.destinationId, clusterId, stack, preCommand: first.command };
    jobs.add(createJob(tx, { id: this.#newId(), ownerId: id, volume, nodeId, work: { $case: "backup", value } }));
    return now;
  }
}

function whenIdle({ now, stalls, tx }: Run, state: NormalizedBackupState): UnixMs | null {
  const attemptAtMs = nextAttemptAtMs(state);
  if (attemptAtMs === undefined) {
    const expiresAtMs = Math.max(state.succeededAtMs, state.failedAtMs) + UNSCHEDULED_MS;
    if (now < expiresAtMs) return expiresAtMs;
    if (state.succeededAtMs === 0 && state.endedAtMs === 0) tx.backupStates.remove(state.id);
    else if (state.error !== "" || state.cleanupError !== "" || state.warnings.length > 0)
      tx.backupStates.update({ ...state, error: "", cleanupError: "", warnings: [] });
    return null;
  }
  if (now < attemptAtMs) return attemptAtMs;
  if (yields(tx, { kind: "backup", volume: state.volume }) || pausesBackups(tx, state.volume)) return null;
  // A backup of the cluster's state waits for running backups of volumes, so that it records their results.
  const latestMs = stalls.deadline({ fromMs: attemptAtMs, limitMs: STATE_WAIT_MS });
  const isEarly = state.volume === "" && now < latestMs;
  if (isEarly && tx.backupStates.all().some((other) => other.volume !== "" && isRunning(other))) return latestMs;
  const running = started(state, now);
  const laterMs = postponedUntilMs(tx, running, stalls);
  if (laterMs === undefined) tx.backupStates.update(running);
  return laterMs ?? now;
}

/** Whether a move or a restore took the volume from under the job. The backup is then repeated, and has not failed. */
function hasLeft(tx: ReadTx, state: NormalizedBackupState, { nodeId }: NormalizedVolumeJob): boolean {
  const source = sourceOf(tx, state);
  return source.kind === "waiting" || (source.kind === "ready" && source.copy.nodeId !== nodeId);
}

/** Whether the job would store other data in the series that it was given. It is then repeated. */
function isRecreated(tx: ReadTx, { run }: NormalizedBackupState, { nodeId, volume }: NormalizedVolumeJob): boolean {
  const copy = tx.volumes.get(copyId({ name: volume, nodeId }));
  return run !== undefined && (copy === undefined || originOf(copy) !== run.origin);
}

/** Volumes come before the cluster's state, and a backup that a user waits for before the oldest scheduled one. */
function inTurn(a: NormalizedBackupState, b: NormalizedBackupState): number {
  return (
    Number(a.volume === "") - Number(b.volume === "") ||
    Number(a.manual === undefined) - Number(b.manual === undefined) ||
    a.startedAtMs - b.startedAtMs
  );
}

function mayChangeMounts({ action, kind, object, old }: StoreEvent): boolean {
  if (kind === "volume") return action !== "update";
  return kind === "service" && [object, old].some((service) => (service?.spec.task.container.mounts.length ?? 0) > 0);
}

function mayChangeSchedules(event: StoreEvent): boolean {
  if (event.kind === "service") return (event.object.spec.backups ?? event.old?.spec.backups) !== undefined;
  if (event.kind === "backupState") return event.action === "create";
  if (event.kind !== "volume") return event.kind === "backupDestination";
  return event.action === "update"
    ? !equalValues(event.object.homeOf, event.old?.homeOf) || event.object.stack !== event.old?.stack
    : event.object.homeOf.length > 0;
}
