// The moves, replicas and backups on the page of volumes.

import type { Status } from "./common.ts";

export interface VolumeActivity {
  /** Those in progress, and the latest finished ones. */
  readonly moves: readonly MoveRow[];
  readonly replicas: readonly ReplicaRow[];
  readonly backups: readonly BackupRow[];
  readonly summaries: readonly SummaryRow[];
}

export interface Transfer {
  readonly doneBytes: number;
  /** 0 if unknown. */
  readonly totalBytes: number;
}

export interface ActivityRow {
  readonly id: string;
  readonly status: Status;
  /** An error, or what it waits for. */
  readonly detail: string;
  readonly transfer?: Transfer;
}

export interface MoveRow extends ActivityRow {
  readonly volumes: readonly string[];
  readonly services: readonly string[];
  readonly from: string;
  readonly to: string;
  /** When it reached its status. */
  readonly atMs: number;
}

export interface ReplicaRow extends ActivityRow {
  readonly volume: string;
  readonly home: string;
  /** Empty for replicas that are missing. */
  readonly node: string;
  /** The time of its data, or 0. */
  readonly atMs: number;
}

export interface BackupRow extends ActivityRow {
  /** Empty for the cluster's state. */
  readonly volume: string;
  readonly destination: string;
  readonly succeededAtMs: number;
  readonly sizeBytes: number;
  /** 0 without a schedule. */
  readonly dueAtMs: number;
}

/** One volume, across destinations. Its name is the ID, and a time of 0 means never. */
export interface SummaryRow extends ActivityRow {
  readonly backedUpAtMs: number;
  readonly testedAtMs: number;
}
