// What the leader needs from a restic repository. The daemon gives the manager an implementation.

import { SwarmError, invalid, isSwarmError } from "../../base/errors.ts";
import type { BackupRepository, RepositoryDamage } from "../../gen/backup-specs.ts";

/** One backup. Every node can write to the repository, so the text is validated but not authenticated. */
export interface StoredBackup {
  /** restic's full snapshot ID. */
  readonly id: string;
  /** The latest check found that some of its data is missing or corrupt. */
  readonly isDamaged?: boolean;
  readonly kind: "cluster" | "volume";
  readonly createdAtMs: number;
  /** The volume's name, or "" for the cluster's state. */
  readonly volume: string;
  /** The stack of the volume, or "". */
  readonly stack: string;
  /** The host name of the node that made it. */
  readonly node: string;
  readonly clusterId: string;
  /** As in BackupRepository. */
  readonly series: string;
  /** The total length of the files. */
  readonly sizeBytes: number;
  /** The number of files, directories and links. 0 means that the volume was empty. */
  readonly entries: number;
  /** The volume's `size` option, or 0. */
  readonly capacityBytes: number;
}

export interface BackupListing {
  /** Newest first. */
  readonly backups: readonly StoredBackup[];
  /** Older backups were left out. */
  readonly isTruncated: boolean;
}

export interface SealedState {
  readonly clusterId: string;
  /** Receives what the backup waits for, and "" when it continues. */
  readonly onWaiting?: (reason: string) => void;
  readonly node: string;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The blobs of the images to include. See ExportedImages. */
  readonly imagesDir?: string | undefined;
}

export interface BackupBlob {
  readonly backupId: string;
  readonly digest: string;
}

/**
 * Every call runs restic, so it takes about a second, and fails in bounded time with a SwarmError that names the fix
 * and contains no secret. `forget`, `prune` and `repairIndex` need the repository to themselves, and throw
 * an error that satisfies `isRepositoryBusy` while anything else writes to it.
 */
export interface Repositories {
  /**
   * Opens the repository with the passphrase, or creates it in an empty location. Returns `repository` completed with
   * a key for the nodes, the repository's ID and a series. Those that it already has are kept if they are still valid,
   * so this also verifies new credentials. A `repositoryId` must match, and prevents creation.
   */
  connect(repository: BackupRepository, passphrase: string, signal: AbortSignal): Promise<BackupRepository>;
  /** Removes the key `repository.password`. Does nothing if it is gone. */
  removeKey(repository: BackupRepository, passphrase: string, signal: AbortSignal): Promise<void>;
  /** Lists the backups of all clusters. `volume` is a name, "" for the cluster's state, or undefined for both. */
  list(repository: BackupRepository, volume: string | undefined, signal: AbortSignal): Promise<BackupListing>;
  /** Removes the backups with these full IDs, and throws unless they are gone. */
  forget(repository: BackupRepository, ids: readonly string[], signal: AbortSignal): Promise<void>;
  /** Frees unused space while backups wait. "routine" tolerates some, and limits the data that it rewrites. */
  prune(repository: BackupRepository, extent: "routine" | "thorough", signal: AbortSignal): Promise<void>;
  /** Whether every file that the index lists exists. Until it does, backups fail. */
  isIndexSound(repository: BackupRepository, signal: AbortSignal): Promise<boolean>;
  /** Makes the index list exactly the data that exists. It deletes no data. */
  repairIndex(repository: BackupRepository, signal: AbortSignal): Promise<void>;
  /** Checks every backup's structure, a share of the data, and the known corrupt files. The index must be sound. */
  findDamage(
    repository: BackupRepository,
    share: DataShare | undefined,
    signal: AbortSignal,
  ): Promise<RepositoryDamage | undefined>;
  /** Returns how many locks it removed, and throws if one is left. */
  unlock(repository: BackupRepository, which: "all" | "expired", signal: AbortSignal): Promise<number>;
  storeState(repository: BackupRepository, state: SealedState, signal: AbortSignal): Promise<StoredState>;
  /** Reads a file of `SealedState.imagesDir`. The caller limits its size and verifies it. */
  fetchBlob(repository: BackupRepository, blob: BackupBlob, signal: AbortSignal): AsyncIterable<Uint8Array>;
  fetchState(repository: BackupRepository, id: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
}

/** `part` counts from 1. */
export interface DataShare {
  readonly part: number;
  readonly parts: number;
}

export type StoredState = Pick<StoredBackup, "id" | "sizeBytes">;

export const REPOSITORY_BUSY: Readonly<Record<string, string>> = { repository: "busy" };

/** Whether the call failed only because of another process's lock, so that it can be repeated later. */
export function isRepositoryBusy(error: unknown): boolean {
  return isSwarmError(error, "Unavailable") && error.details["repository"] === REPOSITORY_BUSY["repository"];
}

/** The cause of a failure, if the leader responds to it by freeing space or with a check. */
export function repositoryTroubleOf(error: unknown): "damaged" | "full" | undefined {
  const cause = isSwarmError(error) ? error.details["repository"] : undefined;
  return cause === "damaged" || cause === "full" ? cause : undefined;
}

export function missingDataError({ url }: BackupRepository): SwarmError {
  const fix = "run 'tsswarm volume destination check', after which a backup stores the data again";
  const message = `repository ${url}: some of its files are missing or damaged; ${fix}`;
  return new SwarmError("FailedPrecondition", message, { details: { repository: "damaged" } });
}

/** restic trims a password that it reads from a file, and the operator's file must also work with plain restic. */
export function withPassphrase(repository: BackupRepository, passphrase: string): BackupRepository {
  return { ...repository, password: passphrase.trim() };
}

/** Returns a rejection handler for calls that use the operator's passphrase instead of the nodes' key. */
export function wrongPassphrase({ url }: BackupRepository): (error: unknown) => never {
  return (error) => {
    if (!isSwarmError(error) || error.details["repository"] !== "wrong password") throw error;
    throw invalid(`repository ${url}: the passphrase is wrong; use the one that the repository was created with`);
  };
}
