// The moves, replicas and backups of volumes, from the stored objects.

import { VolumeMove_Phase } from "../../../../../proto/gen/volume-moves.ts";
import type { BackupState } from "../../../../../proto/gen/backups.ts";
import type { VolumeJob } from "../../../../../proto/gen/volume-jobs.ts";
import type { VolumeCopy } from "../../../../../proto/gen/volumes.ts";
import { backupErrorOf, backupHealthOf } from "../../../../../proto/model/volume/backup-health.ts";
import {
  type SummaryStatus,
  type VolumeSummary,
  backupSummaries,
} from "../../../../../proto/model/volume/backup-summary.ts";
import { isMoveActive } from "../../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../../proto/model/volume/objects.ts";
import { type ReplicaHealth, replicaHealth } from "../../../../../proto/model/volume/replica-health.ts";
import type { Status } from "../../../api/common.ts";
import { byText } from "../../../api/order.ts";
import type { BackupRow, MoveRow, ReplicaRow, SummaryRow, Transfer, VolumeActivity } from "../../../api/volumes.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { activeServices } from "../find.ts";

const ROWS_MAX = 1_000;
const FINISHED_MOVES_MAX = 5;

const PHASES: Readonly<Record<VolumeMove_Phase, Status>> = {
  [VolumeMove_Phase.PREPARING]: { tone: "busy", label: "Preparing" },
  [VolumeMove_Phase.COPYING]: { tone: "busy", label: "Copying" },
  [VolumeMove_Phase.STOPPING]: { tone: "busy", label: "Stopping tasks" },
  [VolumeMove_Phase.FINISHING]: { tone: "busy", label: "Copying the rest" },
  [VolumeMove_Phase.STARTING]: { tone: "busy", label: "Starting tasks" },
  [VolumeMove_Phase.COMPLETE]: { tone: "ok", label: "Complete" },
  [VolumeMove_Phase.FAILED]: { tone: "error", label: "Failed" },
};

const SUMMARIES: Readonly<Record<SummaryStatus, Status>> = {
  "no backup": { tone: "warning", label: "No backup" },
  "backup failed": { tone: "error", label: "Backup failed" },
  "backup overdue": { tone: "warning", label: "Backup overdue" },
  "test failed": { tone: "error", label: "Test failed" },
  "not scheduled": { tone: "warning", label: "Not scheduled" },
  "not tested": { tone: "neutral", label: "Not tested" },
  ok: { tone: "ok", label: "Tested" },
};

export function volumeActivity(snapshot: Snapshot, nowMs: number): VolumeActivity {
  const jobs = [...snapshot.volumeJobs.values()];
  const [byOwner, byVolume] = [Map.groupBy(jobs, (job) => job.ownerId), Map.groupBy(jobs, (job) => job.volume)];
  const moves = [...snapshot.volumeMoves.values()].sort((a, b) => b.meta.createdAtMs - a.meta.createdAtMs);
  const active = moves.filter(isMoveActive);
  const finished = moves.filter((move) => !isMoveActive(move)).slice(0, FINISHED_MOVES_MAX);
  const services = activeServices(snapshot);
  const copies = [...snapshot.volumes.values()].sort((a, b) => byText(a.name, b.name) || byText(a.id, b.id));
  const records = { copies, states: [...snapshot.backupStates.values()], tests: [...snapshot.restoreTests.values()] };
  return {
    summaries: backupSummaries(records, nowMs).slice(0, ROWS_MAX).map(summaryRow),
    moves: [...active, ...finished].slice(0, ROWS_MAX).map((move) => moveRow(move, byOwner.get(move.id) ?? [])),
    replicas: replicaHealth({ copies, services }, nowMs)
      .flatMap((health) => replicaRows(health, byVolume.get(health.home.name) ?? []))
      .slice(0, ROWS_MAX),
    backups: [...snapshot.backupStates.values()]
      .sort((a, b) => byText(a.volume, b.volume) || byText(a.destinationName, b.destinationName))
      .slice(0, ROWS_MAX)
      .map((state) => backupRow(state, byOwner.get(state.id) ?? [], nowMs)),
  };
}

function moveRow(move: NormalizedVolumeMove, jobs: readonly VolumeJob[]): MoveRow {
  const { id, jobIds, phase, phaseAtMs, services, sourceHostname: from, targetHostname: to, volumes, waiting } = move;
  const isCopying = phase === VolumeMove_Phase.COPYING || phase === VolumeMove_Phase.FINISHING;
  const copies = jobs.filter((job) => isCopying && jobIds.includes(job.id));
  const texts = [move.error, waiting && `waiting for ${waiting}`, ...copies.map(({ status }) => status?.error ?? "")];
  const detail = texts.find((text) => text !== "") ?? "";
  return { id, volumes, services, from, to, status: PHASES[phase], atMs: phaseAtMs, detail, ...transferOf(copies) };
}

function replicaRows(health: ReplicaHealth<VolumeCopy>, jobs: readonly VolumeJob[]): readonly ReplicaRow[] {
  const { desired, home, message, replicas } = health;
  const common = { volume: home.name, home: home.hostname };
  const rows = replicas.map(({ ageMs, copy, isOutdated }): ReplicaRow => {
    const job = jobs.find(({ nodeId, work }) => work?.$case === "replicate" && nodeId === copy.nodeId);
    const complete: Status = isOutdated ? { tone: "error", label: "Outdated" } : { tone: "ok", label: "Current" };
    return {
      ...common,
      id: `${home.id} ${copy.id}`,
      node: copy.hostname,
      detail: job?.status?.error ?? "",
      status: ageMs === undefined ? { tone: "busy", label: "First transfer" } : complete,
      atMs: copy.disk?.replicatedAtMs ?? 0,
    };
  });
  if (rows.length >= desired) return rows;
  return [
    ...rows,
    { ...common, id: home.id, node: "", status: { tone: "warning", label: "Missing" }, atMs: 0, detail: message },
  ];
}

function backupRow(state: BackupState, jobs: readonly VolumeJob[], nowMs: number): BackupRow {
  const { destinationName: destination, dueAtMs, id, sizeBytes, succeededAtMs, volume } = state;
  const backups = jobs.filter(({ work }) => work?.$case === "backup");
  const about = { id, volume, destination, succeededAtMs, sizeBytes, dueAtMs, detail: backupErrorOf(state) };
  return { ...about, status: backupStatus(state, nowMs), ...transferOf(backups) };
}

function backupStatus(state: BackupState, nowMs: number): Status {
  const health = backupHealthOf(state, nowMs);
  if (health !== "ok")
    return health === "failed" ? { tone: "error", label: "Failed" } : { tone: "warning", label: "Overdue" };
  if (state.startedAtMs > 0) return { tone: "busy", label: "Running" };
  return state.succeededAtMs > 0 ? { tone: "ok", label: "Backed up" } : { tone: "neutral", label: "No backup yet" };
}

function summaryRow({ backedUpAtMs, status, testedAtMs, tests, volume }: VolumeSummary): SummaryRow {
  const [detail = ""] = tests.flatMap(({ failed, running }) =>
    running === undefined ? (failed?.error ?? []) : `a test is running on ${running.hostname}`,
  );
  return { id: volume, backedUpAtMs, testedAtMs, detail, status: SUMMARIES[status] };
}

function transferOf(jobs: readonly VolumeJob[]): { readonly transfer?: Transfer } {
  const sum = (key: keyof Transfer): number => jobs.reduce((bytes, { status }) => bytes + (status?.[key] ?? 0), 0);
  const transfer = { doneBytes: sum("doneBytes"), totalBytes: sum("totalBytes") };
  return transfer.doneBytes + transfer.totalBytes === 0 ? {} : { transfer };
}
