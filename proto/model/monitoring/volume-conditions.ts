// The conditions of backups, replicas and moves that raise alerts and that the dashboard lists as needing attention. Pure.

import { GrowthObstacle } from "../../gen/volume-growth.ts";
import type { UnixMs } from "../../base/clock.ts";
import { isReason } from "../../base/reason.ts";
import type { BackupDestination, BackupState } from "../../gen/backups.ts";
import type { RestoreTest } from "../../gen/restore-tests.ts";
import type { VolumeJob } from "../../gen/volume-jobs.ts";
import type { VolumeCopy } from "../../gen/volumes.ts";
import type { NormalizedService } from "../objects.ts";
import { backupErrorOf, backupHealthOf, backupSubject, shortBackupId } from "../volume/backup-health.ts";
import { checkErrorOf } from "../volume/damage.ts";
import { hasMoveFailed, isMoveActive } from "../volume/move.ts";
import type { NormalizedVolumeMove } from "../volume/objects.ts";
import { type ReplicaHealth, replicaHealth } from "../volume/replica-health.ts";
import type { Finding } from "./conditions.ts";

/** How long a replica may be missing after a change of its volume or service, or after its first transfer advanced. */
const MISSING_MS_MAX = 300_000;

/** The copies and jobs of one volume name, and the services that have their home among the copies. */
export interface NamedVolume {
  readonly copies: readonly VolumeCopy[];
  readonly jobs: readonly VolumeJob[];
  readonly services: readonly NormalizedService[];
}

export function backupDamaged(destination: BackupDestination | undefined): Finding {
  if (destination === undefined || checkErrorOf(destination) === "") return "well";
  const { name, repository } = destination;
  const reason = `${checkErrorOf(destination)}; run "tsswarm volume destination check ${name}"`;
  return { objectName: name, reason, occurrence: repository?.damage === undefined ? "unchecked" : "damaged" };
}

export function backupFailed(state: BackupState | undefined): Finding {
  if (state === undefined || backupErrorOf(state) === "") return "well";
  return { objectName: backupName(state), reason: backupErrorOf(state) };
}

export function backupOverdue(state: BackupState | undefined, now: UnixMs): Finding {
  const health = state && backupHealthOf(state, now);
  if (state === undefined) return "well";
  if (health !== "overdue") return state.error === "" ? "well" : "undecided";
  return { objectName: backupName(state), reason: `it was due at ${new Date(state.dueAtMs).toISOString()}` };
}

export function backupSeriesLeft(state: BackupState | undefined): Finding {
  if (state?.earlier === undefined) return "well";
  const { earlier, origin, volume } = state;
  const id = shortBackupId(earlier.snapshotId);
  const reason = `volume ${volume} started empty or on other data. Its earlier backups are kept: restore one, such as ${id}, or ${dismissal(state)}`;
  return { objectName: backupName(state), occurrence: origin, reason };
}

export function backupScheduleEnded(state: BackupState | undefined): Finding {
  if (state?.isNeglected !== true) return "well";
  const reason = `a backup schedule of ${backupSubject(state)} ended, but it may still be in use: add one, or ${dismissal(state)}`;
  return { objectName: backupName(state), occurrence: String(state.endedAtMs), reason };
}

function dismissal({ volume }: BackupState): string {
  return `run "tsswarm ${volume === "" ? "system backup" : `volume backup ${volume}`} --dismiss-alerts"`;
}

function backupName({ destinationName, volume }: BackupState): string {
  return `${volume === "" ? "cluster state" : volume} to ${destinationName}`;
}

/** Takes the copies of one volume. */
export function volumeFull(copies: readonly VolumeCopy[]): Finding {
  const full = copies.filter(
    ({ disk, missing, retirement, stale }) =>
      disk?.nearlyFull === true && !missing && !stale && retirement === undefined,
  );
  if (full[0] === undefined) return "well";
  const hosts = full.map(({ hostname }) => hostname).join(", ");
  return { objectName: full[0].name, reason: `${remedyFor(full[0])}, or delete data from it on ${hosts}` };
}

function remedyFor({ disk, hostname }: VolumeCopy): string {
  switch (disk?.growthObstacle) {
    case GrowthObstacle.DISK:
      return `it cannot grow, because the disk of ${hostname} is almost full: free space there, move the volume`;
    case GrowthObstacle.REPLICA_DISK:
      return 'it cannot grow, because the disk of a replica is almost full (see "tsswarm volume ls --cluster"): free space there';
    case GrowthObstacle.LIMIT:
      return "it has grown to its limit: raise its option max-size or its deployer's --limit-volume-size";
    case GrowthObstacle.ERROR:
      return `it failed to grow: fix the error in the daemon's log on ${hostname}`;
    default:
      return "raise its size option";
  }
}

export function replicaTrouble(volume: NamedVolume, now: UnixMs): Finding {
  const unwell = replicaHealth(volume, now).filter(({ state }) => state !== "ok");
  const found = unwell.find((health) => troubleAtMs(volume, health) <= now);
  if (found === undefined) return unwell.length === 0 ? "well" : "undecided";
  return { objectName: found.home.name, reason: found.message };
}

/** When `replicaTrouble` next changes with time alone. */
export function nextReplicaTrouble(volume: NamedVolume, now: UnixMs): UnixMs | undefined {
  const times = replicaHealth(volume, now).map((health) => troubleAtMs(volume, health));
  return times.filter((atMs) => atMs > now).sort((a, b) => a - b)[0];
}

function troubleAtMs({ jobs, services }: NamedVolume, health: ReplicaHealth<VolumeCopy>): UnixMs {
  const { home, outdatedAtMs, replicas, state } = health;
  if (state === "ok") return outdatedAtMs ?? 0;
  if (replicas.some(({ isOutdated }) => isOutdated)) return 0;
  const complete = new Set(replicas.flatMap(({ ageMs, copy }) => (ageMs === undefined ? [] : [copy.nodeId])));
  const transfers = jobs.filter(({ nodeId, work }) => work?.$case === "replicate" && !complete.has(nodeId));
  const times = [
    ...[home, ...services].map(({ meta }) => meta?.updatedAtMs ?? 0),
    ...transfers.map(({ status }) => (status?.error === "" ? status.changedAtMs : 0)),
  ];
  return Math.max(...times) + MISSING_MS_MAX;
}

/** Looks only at the volume's latest move. */
export function moveFailed(
  name: string,
  moves: readonly NormalizedVolumeMove[],
  isOver: (failed: NormalizedVolumeMove) => boolean = () => false,
): Finding {
  const [move] = moves
    .filter(({ volumes }) => volumes.includes(name))
    .sort((a, b) => b.meta.createdAtMs - a.meta.createdAtMs);
  if (move === undefined) return "well";
  if (!hasMoveFailed(move)) return isMoveActive(move) ? "undecided" : "well";
  if (isReason(move.why, "cancelled") || isOver(move)) return "well";
  return { objectName: name, occurrence: move.id, reason: move.error };
}

/** Takes the tests of one volume. */
export function restoreTestFailed(tests: readonly RestoreTest[]): Finding {
  const test = tests.find(({ failed }) => failed !== undefined);
  if (test?.failed === undefined) return "well";
  return { objectName: test.volume, reason: `from ${test.destinationName}: ${test.failed.error}` };
}
