// Metrics of replicas, backups and moves, computed from the store on each scrape. Empty ones are left out.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { BackupState } from "../../../proto/gen/backups.ts";
import { VolumeMove_Phase } from "../../../proto/gen/volume-moves.ts";
import type { VolumeCopy } from "../../../proto/gen/volumes.ts";
import {
  type MetricFamily,
  type MetricLabels,
  type MetricPoint,
  gauge,
} from "../../../proto/model/monitoring/metrics.ts";
import { backupErrorOf, backupHealthOf } from "../../../proto/model/volume/backup-health.ts";
import { type VolumeSummary, backupSummaries } from "../../../proto/model/volume/backup-summary.ts";
import { replicaHealth } from "../../../proto/model/volume/replica-health.ts";
import { isUnprotected } from "../../../proto/model/volume/protection.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export function volumeFamilies(view: ReadTx, now: UnixMs): readonly MetricFamily[] {
  const all = [
    ...replicaFamilies(view, now),
    ...failoverFamilies(view.volumes.all()),
    ...backupFamilies(view.backupStates.all(), now),
    moveFamily(view),
    ...summaryFamilies(view, now),
  ];
  return all.filter(({ points }) => points.length > 0);
}

function replicaFamilies(view: ReadTx, now: UnixMs): readonly MetricFamily[] {
  const services = liveServices(view);
  const volumes = replicaHealth({ copies: view.volumes.all(), services }, now);
  // Two homes of one lineage, until one of them is retired, have the same replicas.
  const ages = new Map(volumes.flatMap(({ replicas }) => replicas.map(({ ageMs, copy }) => [copy, ageMs] as const)));
  return [
    gauge(
      "tsswarm_volume_replica_age_seconds",
      "Age of the data in a replica of a volume.",
      [...ages].flatMap(([copy, ageMs]) =>
        ageMs === undefined ? [] : { labels: labelsOf(copy), value: ageMs / 1_000 },
      ),
    ),
    gauge(
      "tsswarm_volume_desired_replicas",
      "Number of replicas that a volume should have, without its home.",
      volumes.map(({ desired, home }) => ({ labels: labelsOf(home), value: desired })),
    ),
    gauge(
      "tsswarm_volume_current_replicas",
      "Replicas of a volume that are complete and not outdated.",
      volumes.map(({ home, replicas }) => ({
        labels: labelsOf(home),
        value: replicas.filter(({ ageMs, isOutdated }) => ageMs !== undefined && !isOutdated).length,
      })),
    ),
  ];
}

function failoverFamilies(copies: readonly VolumeCopy[]): readonly MetricFamily[] {
  return [
    gauge(
      "tsswarm_volume_protected",
      "1 if a volume with automatic failover would fail over now.",
      copies.flatMap((copy) =>
        copy.protection === undefined ? [] : { labels: labelsOf(copy), value: Number(!isUnprotected(copy)) },
      ),
    ),
    gauge(
      "tsswarm_volume_failover_timestamp_seconds",
      "When a volume failed over automatically from a node that still has the lost writes.",
      copies.flatMap((copy) =>
        copy.lostWrites === undefined ? [] : { labels: labelsOf(copy), value: copy.lostWrites.failedOverAtMs / 1_000 },
      ),
    ),
  ];
}

function labelsOf({ hostname, name, nodeId }: VolumeCopy): MetricLabels {
  return { volume: name, node: hostname, node_id: nodeId };
}

function backupFamilies(states: readonly BackupState[], now: UnixMs): readonly MetricFamily[] {
  const points = (valueOf: (state: BackupState) => number): readonly MetricPoint[] =>
    states.map((state) => ({
      labels: { volume: state.volume, destination: state.destinationName },
      value: valueOf(state),
    }));
  const failed = points((state) => Number(backupErrorOf(state) !== ""));
  const overdue = points((state) => Number(backupHealthOf(state, now) === "overdue"));
  return [
    gauge(
      "tsswarm_backup_last_success_timestamp_seconds",
      "When a backup last succeeded, or 0.",
      points(({ succeededAtMs }) => succeededAtMs / 1_000),
    ),
    gauge("tsswarm_backup_failed", "1 from a failed backup until the next success.", failed),
    gauge("tsswarm_backup_overdue", "1 if a scheduled backup is late and has not failed.", overdue),
  ];
}

function summaryFamilies(view: ReadTx, now: UnixMs): readonly MetricFamily[] {
  const records = { copies: view.volumes.all(), states: view.backupStates.all(), tests: view.restoreTests.all() };
  const summaries = backupSummaries(records, now);
  const points = (valueOf: (summary: VolumeSummary) => number): readonly MetricPoint[] =>
    summaries.map((summary) => ({ labels: { volume: summary.volume }, value: valueOf(summary) }));
  return [
    gauge(
      "tsswarm_volume_last_backup_timestamp_seconds",
      "When a volume was last backed up to any destination, or 0 if it has no backup.",
      points(({ backedUpAtMs }) => backedUpAtMs / 1_000),
    ),
    gauge(
      "tsswarm_volume_last_restore_test_timestamp_seconds",
      "When a restore test of a volume last passed, or 0.",
      points(({ testedAtMs }) => testedAtMs / 1_000),
    ),
    gauge(
      "tsswarm_volume_restore_test_failed",
      "1 from a failed restore test until one passes.",
      points(({ tests }) => Number(tests.some(({ failed }) => failed !== undefined))),
    ),
  ];
}

function moveFamily(view: ReadTx): MetricFamily {
  const moves = Map.groupBy(view.volumeMoves.all(), ({ phase }) => phase);
  const points = Object.entries(VolumeMove_Phase).map(([name, phase]) => ({
    labels: { phase: name.toLowerCase() },
    value: moves.get(phase)?.length ?? 0,
  }));
  return gauge(
    "tsswarm_volume_moves",
    "Volume moves by phase, including retained finished ones.",
    moves.size > 0 ? points : [],
  );
}
