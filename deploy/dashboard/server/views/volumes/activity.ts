// The moves, restores, replicas and backup schedules of one volume, from the stored objects.

import { VolumeMove_Phase } from "../../../../../proto/gen/volume-moves.ts";
import { type BackupState, type VolumeRestore, VolumeRestore_Phase } from "../../../../../proto/gen/backups.ts";
import type { VolumeJob } from "../../../../../proto/gen/volume-jobs.ts";
import type { VolumeCopy } from "../../../../../proto/gen/volumes.ts";
import { backupErrorOf, backupHealthOf, shortBackupId } from "../../../../../proto/model/volume/backup-health.ts";
import type { NormalizedVolumeMove } from "../../../../../proto/model/volume/objects.ts";
import { type ReplicaHealth, replicaHealth } from "../../../../../proto/model/volume/replica-health.ts";
import type { Status } from "../../../api/common.ts";
import { byText } from "../../../api/order.ts";
import type { DestinationRow, OperationRow, ReplicaRow, Transfer, VolumeActivity } from "../../../api/volumes.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";
import { activeServices } from "../find.ts";

const FINISHED_MAX = 5;

const PHASES: Readonly<Record<VolumeMove_Phase, Status>> = {
  [VolumeMove_Phase.PREPARING]: { tone: "busy", label: "Preparing" },
  [VolumeMove_Phase.COPYING]: { tone: "busy", label: "Copying" },
  [VolumeMove_Phase.STOPPING]: { tone: "busy", label: "Stopping tasks" },
  [VolumeMove_Phase.FINISHING]: { tone: "busy", label: "Copying the rest" },
  [VolumeMove_Phase.STARTING]: { tone: "busy", label: "Starting tasks" },
  [VolumeMove_Phase.COMPLETE]: { tone: "ok", label: "Complete" },
  [VolumeMove_Phase.FAILED]: { tone: "error", label: "Failed" },
};

const RESTORE_PHASES: Readonly<Record<VolumeRestore_Phase, Status>> = {
  [VolumeRestore_Phase.DOWNLOADING]: { tone: "busy", label: "Downloading" },
  [VolumeRestore_Phase.INSTALLING]: { tone: "busy", label: "Installing" },
  [VolumeRestore_Phase.COMPLETE]: { tone: "ok", label: "Complete" },
  [VolumeRestore_Phase.FAILED]: { tone: "error", label: "Failed" },
};

/** An empty name selects the backups of the cluster's state. */
export function volumeActivity(snapshot: Snapshot, name: string, nowMs: number): VolumeActivity {
  const own = <T extends { readonly volume: string }>(all: ReadonlyMap<string, T>): T[] =>
    [...all.values()].filter(({ volume }) => volume === name);
  const byOwner = Map.groupBy(snapshot.volumeJobs.values(), (job) => job.ownerId);
  const moves = [...snapshot.volumeMoves.values()].filter(({ volumes }) => volumes.includes(name));
  const copies = [...snapshot.volumes.values()].filter((copy) => copy.name === name).sort((a, b) => byText(a.id, b.id));
  const operations = [
    ...moves.map((move) => moveRow(move, byOwner.get(move.id) ?? [])),
    ...own(snapshot.volumeRestores).map((restore) => restoreRow(restore, byOwner.get(restore.id) ?? [])),
  ].sort((a, b) => b.atMs - a.atMs);
  return {
    operations: operations.filter(({ status }, index) => status.tone === "busy" || index < FINISHED_MAX),
    replicas: replicaHealth({ copies, services: activeServices(snapshot) }, nowMs).flatMap((health) =>
      replicaRows(health, own(snapshot.volumeJobs)),
    ),
    destinations: own(snapshot.backupStates)
      .sort((a, b) => byText(a.destinationName, b.destinationName))
      .map((state) => destinationRow(state, byOwner.get(state.id) ?? [], nowMs)),
  };
}

function restoreRow(restore: VolumeRestore, jobs: readonly VolumeJob[]): OperationRow {
  const { error: detail, hostname, id, phase, phaseAtMs: atMs, snapshotId } = restore;
  const title = `Restore ${snapshotId === "" ? "project files" : `backup ${shortBackupId(snapshotId)}`} on ${hostname}`;
  const downloads = jobs.filter(({ work }) => work?.$case === "restore");
  return { id, title, status: RESTORE_PHASES[phase], atMs, detail, ...transferOf(downloads) };
}

function moveRow(move: NormalizedVolumeMove, jobs: readonly VolumeJob[]): OperationRow {
  const { id, jobIds, phase, phaseAtMs, sourceHostname: from, targetHostname: to, waiting } = move;
  const isCopying = phase === VolumeMove_Phase.COPYING || phase === VolumeMove_Phase.FINISHING;
  const copies = jobs.filter((job) => isCopying && jobIds.includes(job.id));
  const texts = [move.error, waiting && `waiting for ${waiting}`, ...copies.map(({ status }) => status?.error ?? "")];
  const detail = texts.find((text) => text !== "") ?? "";
  const title = `Move from ${from} to ${to || "another node"}`;
  return { id, title, status: PHASES[phase], atMs: phaseAtMs, detail, ...transferOf(copies) };
}

function replicaRows(health: ReplicaHealth<VolumeCopy>, jobs: readonly VolumeJob[]): readonly ReplicaRow[] {
  const { desired, home, message, replicas } = health;
  const rows = replicas.map(({ ageMs, copy, isOutdated }): ReplicaRow => {
    const job = jobs.find(({ nodeId, work }) => work?.$case === "replicate" && nodeId === copy.nodeId);
    const complete: Status = isOutdated ? { tone: "error", label: "Outdated" } : { tone: "ok", label: "Current" };
    return {
      id: `${home.id} ${copy.id}`,
      node: copy.hostname,
      detail: job?.status?.error ?? "",
      status: ageMs === undefined ? { tone: "busy", label: "First transfer" } : complete,
      atMs: copy.disk?.replicatedAtMs ?? 0,
    };
  });
  if (rows.length >= desired) return rows;
  return [...rows, { id: home.id, node: "", status: { tone: "warning", label: "Missing" }, atMs: 0, detail: message }];
}

function destinationRow(state: BackupState, jobs: readonly VolumeJob[], nowMs: number): DestinationRow {
  const { destinationName: destination, dueAtMs, id, succeededAtMs } = state;
  const backups = jobs.filter(({ work }) => work?.$case === "backup");
  const about = { id, destination, succeededAtMs, dueAtMs, detail: backupErrorOf(state) };
  return { ...about, status: backupStatus(state, nowMs), ...transferOf(backups) };
}

function backupStatus(state: BackupState, nowMs: number): Status {
  const health = backupHealthOf(state, nowMs);
  if (health !== "ok")
    return health === "failed" ? { tone: "error", label: "Failed" } : { tone: "warning", label: "Overdue" };
  if (state.startedAtMs > 0) return { tone: "busy", label: "Running" };
  return state.succeededAtMs > 0 ? { tone: "ok", label: "Backed up" } : { tone: "neutral", label: "No backup yet" };
}

function transferOf(jobs: readonly VolumeJob[]): { readonly transfer?: Transfer } {
  const sum = (key: keyof Transfer): number => jobs.reduce((bytes, { status }) => bytes + (status?.[key] ?? 0), 0);
  const transfer = { doneBytes: sum("doneBytes"), totalBytes: sum("totalBytes") };
  return transfer.doneBytes + transfer.totalBytes === 0 ? {} : { transfer };
}
