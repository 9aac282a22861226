// Chooses and authenticates a backup of the cluster's state in a repository. Any node can add snapshots there and give
// them any time, but only managers have the passphrase that encrypts the state and the time inside it.

import { Readable } from "node:stream";
import { errorText, invalid, isSwarmError, notFound, preconditionError, rewrap } from "../../../proto/base/errors.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import { ENCRYPTED_BACKUP_HEADER } from "../../../proto/model/encrypted-backup.ts";
import type { BackupSource } from "../../../proto/model/image/backup.ts";
import type { Repositories, StoredBackup } from "../../../proto/model/volume/repository.ts";
import { decryptBackup } from "./encryption.ts";
import { type BackupHeader, decodeBackup } from "./format.ts";

/** A snapshot is dated when restic gets its lock, for which it waits up to 35 minutes. */
const UPLOAD_DELAY_MS_MAX = 45 * 60_000;
const LIST = 'list the backups with "tsswarm system restore --from LOCATION --list", and choose one with --backup';

export interface StateRequest {
  readonly repository: BackupRepository;
  readonly passphrase: string;
  /** An ID or a prefix. Empty means the newest. */
  readonly ref: string;
}

export interface FetchedState extends BackupHeader {
  readonly id: string;
  /** Still encrypted. */
  readonly chunks: readonly Uint8Array[];
}

/** Never falls back to an older backup, because the operator must know that the newest one is not genuine. */
export async function fetchClusterState(
  repositories: Pick<Repositories, "fetchState" | "list">,
  { passphrase, ref, repository }: StateRequest,
  signal: AbortSignal,
): Promise<FetchedState> {
  const { backups } = await repositories.list(repository, "", signal);
  const listed = choose(backups, ref);
  const name = `backup ${listed.id.slice(0, 8)}`;
  const chunks = await Array.fromAsync(repositories.fetchState(repository, listed.id, signal)).catch(
    (error: unknown) => {
      const older = backups.slice(backups.indexOf(listed) + 1).find((each) => each.clusterId === listed.clusterId);
      if (!isSwarmError(error) || signal.aborted || older === undefined) throw error;
      const previous = `the one from ${new Date(older.createdAtMs).toISOString()} with --backup ${older.id.slice(0, 8)}`;
      throw rewrap(error, `cannot read ${name}: ${error.message}; if it is damaged, use ${previous}`);
    },
  );
  const { clusterId, createdAtMs, filesKey, imageCatalog, index, missingImages } = await authenticate(
    chunks,
    passphrase,
  ).catch((error: unknown) => {
    if (!isSwarmError(error, "InvalidArgument")) throw error;
    const why = "it may be forged, or older than a change of the passphrase";
    throw preconditionError(`${name} was not made with this passphrase (${errorText(error)}): ${why}; ${LIST}`);
  });
  if (ref === "" && (clusterId !== listed.clusterId || listed.createdAtMs - createdAtMs > UPLOAD_DELAY_MS_MAX))
    throw preconditionError(
      `${name} is listed as the newest, but holds the state of cluster ${clusterId} from ${new Date(createdAtMs).toISOString()}: a node may have uploaded it again; ${LIST}`,
    );
  return { id: listed.id, clusterId, createdAtMs, index, imageCatalog, filesKey, missingImages, chunks };
}

function choose(backups: readonly StoredBackup[], ref: string): StoredBackup {
  const [first, ...others] = backups.filter(({ id }) => id.startsWith(ref));
  if (first === undefined)
    throw notFound(`the repository has no backup ${ref === "" ? "" : `${ref} `}of a cluster's state; ${LIST}`);
  if (ref !== "" && others.length > 0) throw preconditionError(`backup ${ref} is ambiguous; give more of its ID`);
  if (others.some(({ clusterId }) => clusterId !== first.clusterId))
    throw preconditionError(`the repository holds the states of several clusters; ${LIST}`);
  return first;
}

async function authenticate(chunks: readonly Uint8Array[], passphrase: string): Promise<BackupHeader> {
  // Any node can upload an unencrypted backup. It is rejected here, because `decryptBackup` would advise restoring it
  // without a passphrase.
  if (passphrase === "" || Buffer.concat(chunks, ENCRYPTED_BACKUP_HEADER.length).toString() !== ENCRYPTED_BACKUP_HEADER)
    throw invalid("it is not encrypted");
  return decodeBackup(decryptBackup(Readable.from(chunks), passphrase));
}

/** Returns undefined for a backup without images. */
export async function openBackupImages(
  repositories: Pick<Repositories, "fetchBlob" | "fetchState" | "list">,
  request: StateRequest,
  signal: AbortSignal,
): Promise<BackupSource | undefined> {
  const {
    id: backupId,
    imageCatalog: catalog,
    filesKey,
    missingImages = [],
  } = await fetchClusterState(repositories, request, signal);
  if (catalog === undefined) return undefined;
  return {
    catalog,
    filesKey,
    missingImages,
    read: (digest) => repositories.fetchBlob(request.repository, { backupId, digest }, signal),
  };
}
