// The views and actions of volumes.

import type { NoParams, Status, Stream, View } from "./common.ts";

export interface CopyRow {
  readonly nodeId: string;
  readonly node: string;
  /** As in `volume ls --cluster`. */
  readonly status: string;
  readonly homeOf: readonly string[];
  /** Neither a replica nor an old copy. */
  readonly isCurrent: boolean;
  /** The time of a complete replica's data, or 0. */
  readonly replicatedAtMs: number;
}

/** Everything that has one name, because backups know a volume only by its name. A time of 0 means never. */
export interface VolumeRow {
  readonly name: string;
  readonly stack: string;
  readonly status: Status;
  readonly copies: readonly CopyRow[];
  /** The current copies hold unrelated data. */
  readonly isSeparate: boolean;
  readonly services: readonly string[];
  /** The `size` option, or 0. */
  readonly capacityBytes: number;
  /** Absent without automatic failover. */
  readonly failover?: { readonly status: Status; readonly detail: string };
  /** Absent for shared storage. */
  readonly backup?: {
    readonly status: Status;
    readonly atMs: number;
    readonly sizeBytes: number;
    readonly testedAtMs: number;
    readonly testDetail: string;
  };
}

export interface VolumeList {
  readonly volumes: readonly VolumeRow[];
  readonly warnings: readonly string[];
}

export interface VolumeSizes {
  /** By "NODE_ID.NAME". */
  readonly bytes: Readonly<Record<string, number>>;
  readonly warnings: readonly string[];
}

export interface BackupRow {
  readonly id: string;
  readonly shortId: string;
  readonly destination: string;
  readonly stack: string;
  readonly node: string;
  readonly createdAtMs: number;
  readonly sizeBytes: number;
  readonly flaw: "" | "Damaged" | "Empty";
}

export interface BackupList {
  /** Newest first. */
  readonly backups: readonly BackupRow[];
  readonly warnings: readonly string[];
}

export interface VolumeActivity {
  /** Moves and restores in progress, and the latest finished ones. */
  readonly operations: readonly OperationRow[];
  readonly replicas: readonly ReplicaRow[];
  readonly destinations: readonly DestinationRow[];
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

export interface OperationRow extends ActivityRow {
  readonly title: string;
  /** When it reached its status. */
  readonly atMs: number;
}

export interface ReplicaRow extends ActivityRow {
  /** Empty for replicas that are missing. */
  readonly node: string;
  /** The time of its data, or 0. */
  readonly atMs: number;
}

export interface DestinationRow extends ActivityRow {
  readonly destination: string;
  readonly succeededAtMs: number;
  /** 0 without a schedule. */
  readonly dueAtMs: number;
}

/** Fields are named after the CLI's flags, and an empty one has the flag's default. */
export type VolumeAction = { readonly volume: string; readonly node: string } & (
  | { readonly kind: "volume-backup"; readonly to: string }
  /** Only an empty `as` replaces data. */
  | { readonly kind: "volume-restore"; readonly backup: string; readonly from: string; readonly as: string }
  | { readonly kind: "volume-move"; readonly from: string }
  | { readonly kind: "volume-failover"; readonly force: boolean }
);

export interface VolumeViews {
  readonly volumes: View<NoParams, VolumeList>;
  /** What the backup destinations hold, as if no node had it. */
  readonly backedUpVolumes: View<NoParams, VolumeList>;
  /** Has at most one row. */
  readonly volume: View<{ readonly name: string }, VolumeList>;
  readonly volumeActivity: View<{ readonly name: string }, VolumeActivity>;
  readonly volumeBackups: View<{ readonly name: string }, BackupList>;
  readonly backupDestinations: View<NoParams, readonly string[]>;
}

export interface VolumeStreams {
  /** It has one item, and is not a view because it loads the nodes and must run only on request. */
  readonly volumeSizes: Stream<NoParams, VolumeSizes>;
}
