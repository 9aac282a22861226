// The interfaces between a node's volumes, the storage behind them, and the jobs that copy them.

import type { Duplex } from "node:stream";
import type {
  ActivateWork,
  RestoreTestCommand,
  RetireWork,
  VolumeJob,
  VolumeJobAssignment,
  VolumeJobStatus,
} from "../../proto/gen/volume-jobs.ts";
import type { VolumeDisk } from "../../proto/gen/volumes.ts";
import type { CopyState, VolumeRecord } from "./record.ts";

export type JobProgress = Partial<Pick<VolumeJobStatus, "doneBytes" | "error" | "isBehind" | "totalBytes" | "why">>;
export type JobResult = Partial<Pick<VolumeJobStatus, "doneBytes" | "snapshotId" | "totalBytes" | "warnings">>;

export interface JobRun extends VolumeJobAssignment {
  readonly job: VolumeJob;
  /** Aborts when the job is removed or the daemon stops. */
  readonly signal: AbortSignal;
  /** Cheap to call: the leader gets the latest value about once a second. */
  readonly progress: (progress: JobProgress) => void;
  /**
   * Resolves if the leader still has the job, and rejects if it does not or cannot be reached. A node that is cut off
   * misses a job's removal, so call this right before a step that cannot be undone.
   */
  readonly confirm: () => Promise<void>;
  /**
   * Opens a byte stream to the peer's `serve`, which replaces any earlier one. It fails with the peer's error, and ends
   * only once `serve` has succeeded.
   */
  readonly connect: () => Promise<Duplex>;
}

/** Does one kind of job. A rejection fails the job with its message. */
export interface JobHandler {
  readonly run: (run: JobRun) => Promise<JobResult>;
  /** The peer's half. The caller has been authorized, but what it sends is untrusted. */
  readonly serve?: (job: VolumeJob, pipe: Duplex, signal: AbortSignal) => Promise<void>;
}

/** Calls `read` with a directory that holds the volume as it was at one instant, and removes it afterwards. */
export type WithSnapshot = <T>(name: string, read: (dir: string) => Promise<T>, signal: AbortSignal) => Promise<T>;

/** The directory that every volume mount gets, or that of each mount's source. */
export type CopyDirs = string | ((source: string) => string);

/** Runs the command of a restore test or a scrub on copies, and rejects unless it succeeds. No container remains. */
export type RunTestCommand = (command: RestoreTestCommand, dir: CopyDirs, signal: AbortSignal) => Promise<void>;

/** A volume, or a staged copy, and its directory. `<path>/_data` is what containers mount. */
export interface StoredVolume {
  readonly record: VolumeRecord;
  readonly path: string;
}

/**
 * The storage behind one kind of volume. Every method must be idempotent, because a crash repeats it. All but the last
 * three are called under the volume's lock.
 */
export interface VolumeBackend {
  /** Whether `_data` is a mount point. */
  readonly isMounted: boolean;
  /**
   * Validates the options and adds its files to a new directory, which is then renamed. It leaves nothing mounted. Not
   * called for staged copies.
   */
  readonly create: (volume: StoredVolume, signal: AbortSignal) => Promise<void>;
  /** Sets up what lasts until `detach`. Called once the volume is created or activated, and at startup. */
  readonly open?: (volume: StoredVolume, signal: AbortSignal) => Promise<void>;
  /** Makes `_data` usable, for each container that is created. The copy is active. */
  readonly mount: (volume: StoredVolume, signal: AbortSignal) => Promise<void>;
  /** Returns a directory that this container mounts instead of `_data`. */
  readonly mountFor?: (volume: StoredVolume, containerId: string, signal: AbortSignal) => Promise<string>;
  readonly unmountFor?: (volume: StoredVolume, containerId: string, signal: AbortSignal) => Promise<void>;
  /** No container needs `_data` any more. Also called at startup for each unused volume. */
  readonly unmount: (volume: StoredVolume, signal: AbortSignal) => Promise<void>;
  /** Gives up every mount and device, but no data, before the directory is renamed or deleted. Also for staged copies. */
  readonly detach: (volume: StoredVolume, signal: AbortSignal) => Promise<void>;
  /** Deletes data that is stored outside the directory. */
  readonly remove?: (volume: StoredVolume, signal: AbortSignal) => Promise<void>;
  /** Prepares a copy, or a complete staged copy, to become active. The record still has the previous state. */
  readonly activate?: (volume: StoredVolume, signal: AbortSignal, how?: { readonly isMoved: boolean }) => Promise<void>;
  /** Replaces the idle volume's data with that of a staged copy in its own file system, and saves the record. */
  readonly installInPlace?: (install: InPlaceInstall, signal: AbortSignal) => Promise<void>;
  /** The record says "retired", and no container is running on the copy. */
  readonly retire?: (volume: StoredVolume, signal: AbortSignal) => Promise<void>;
  /** Whether it holds diverged data besides its contents, which only a user may delete. */
  readonly hasKept?: (volume: StoredVolume, signal: AbortSignal) => Promise<boolean>;
  /** Whether one of its snapshots has files. */
  readonly hasPast?: (volume: StoredVolume, signal: AbortSignal) => Promise<boolean>;
  /** The space that removing the volume frees. */
  readonly sizeBytes: (volume: StoredVolume, signal: AbortSignal) => Promise<number>;
  /** Called every few seconds until it is true. */
  readonly hasData: (volume: StoredVolume) => Promise<boolean>;
  /** Extra fields for the report, every few seconds. Raise `LocalVolumes.changed` to report a change sooner. */
  readonly describe?: (volume: StoredVolume) => Promise<Partial<VolumeDisk>>;
}

export interface InPlaceInstall extends Pick<LockedVolume, "save">, Pick<VolumeJob, "remover"> {
  readonly volume: StoredVolume;
  readonly staged: StoredVolume;
  readonly copy: CopyState;
}

export type VolumeTemplate = Pick<VolumeRecord, "labels" | "name" | "options"> &
  Partial<Pick<VolumeRecord, "createdAtMs">>;

/** A volume while its lock is held. */
export interface LockedVolume {
  /** Undefined if it does not exist. */
  readonly volume: StoredVolume | undefined;
  /** Names of the containers that are running on it, or are created and about to start. */
  readonly running: readonly string[];
  /** Replaces the record durably, and reports it. */
  readonly save: (record: VolumeRecord) => Promise<StoredVolume>;
  /** Removes the volume, whose data a current copy on another node is known to have. */
  readonly removeSuperseded: () => Promise<unknown>;
  /** Creates the volume, which must not exist, in the given state. */
  readonly create: (template: VolumeTemplate, copy: CopyState) => Promise<StoredVolume>;
}

/** `remover` is recorded with the copy that it replaces. */
export type Activation = ActivateWork & Pick<VolumeJob, "remover">;

/** Where the data of a staged copy is, if it is not in the copy's own directory. */
export interface StagedElsewhere {
  /** In the node's replica or retired copy, which is activated instead. */
  readonly inPlace?: boolean;
  readonly trashEntryId?: string | undefined;
}

/** `LocalVolumes.copies`: this node's copies, for jobs. */
export interface VolumeCopies {
  /** Throws NotFound. */
  readonly find: (name: string) => StoredVolume;
  /** Runs `action` under the volume's lock. Containers wait for it, so keep it short. */
  readonly locked: <T>(name: string, action: (locked: LockedVolume) => Promise<T>, signal: AbortSignal) => Promise<T>;
  /** Keeps the volume from being removed or replaced while `use` runs. `reason` is such as "a backup". Throws NotFound. */
  readonly pinned: <T>(
    pin: { readonly name: string; readonly reason: string },
    use: (volume: StoredVolume) => Promise<T>,
    signal: AbortSignal,
  ) => Promise<T>;
  /**
   * Calls `read` if no container uses the volume. One that arrives aborts `read`, and starts once it has settled.
   * Returns undefined if a container was in the way.
   */
  readonly whileIdle: <T>(
    name: string,
    read: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ) => Promise<T | undefined>;
  /** Durably forbids mounting. Fails on another epoch, or while a container is running on it or about to start. */
  readonly seal: (name: string, epoch: number, signal: AbortSignal) => Promise<StoredVolume>;
  /** Throws FailedPrecondition if a staged copy could not replace what is here. An empty `lineage` matches no copy. */
  readonly checkReplaceable: (name: string, by: Pick<ActivateWork, "lineage" | "overwrite">) => Promise<void>;
  readonly activate: (name: string, work: Activation, signal: AbortSignal) => Promise<void>;
  readonly retire: (name: string, work: RetireWork, signal: AbortSignal) => Promise<void>;
}

/** `LocalVolumes.staging`: copies that are being received. They survive restarts, and containers cannot see them. */
export interface VolumeStaging {
  /** Creates a directory with the record and an empty `_data`, or returns the existing one. It is then incomplete. */
  readonly staged: (id: string, template: VolumeTemplate) => Promise<StoredVolume>;
  /** Durably allows activation. The caller has synced the data. */
  readonly complete: (id: string, elsewhere?: StagedElsewhere) => Promise<void>;
  readonly has: (id: string) => Promise<boolean>;
  readonly isComplete: (id: string) => Promise<boolean>;
  /** Deletes all other staged copies. Nothing may be writing to them. */
  readonly keepOnly: (ids: ReadonlySet<string>, signal: AbortSignal) => Promise<void>;
  /** Deletes one, if it exists. */
  readonly remove: (id: string, signal: AbortSignal) => Promise<void>;
  /** Throws ResourceExhausted if that many more bytes would leave the disk nearly full. `what` is such as "volume db". */
  readonly checkSpace: (needBytes: number, what: string) => Promise<void>;
  /** A new path on the same disk. Whatever is left there is deleted when the daemon starts. */
  readonly temporary: () => string;
}

/** Which data a task expects in its kept anonymous volumes (renew.ts). */
export interface Renewal {
  /** TaskSpec.volume_renewal, or empty. */
  readonly id: string;
  readonly serviceId: string;
  /** Task.renews_volumes. */
  readonly isDue: boolean;
}

export interface Sharing {
  /** Another container has the volume mounted. */
  readonly isShared: boolean;
  /** The name of one that will still run when the task starts. */
  readonly blocker: string | undefined;
}
