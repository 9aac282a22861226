// Reads a backup of the cluster's state from a file, a stream or a repository, as the messages that a restore uploads.

import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { inChunks } from "../../../../proto/base/bytes.ts";
import { causedBy, invalid } from "../../../../proto/base/errors.ts";
import { BackupRepository } from "../../../../proto/gen/backup-specs.ts";
import type { RepositoryRequest, RestoreHeader, RestoreUpload } from "../../../../proto/gen/local.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { type BackupImageLoaded, loadBackupImages } from "./images.ts";

const CHUNK_BYTES = 262_144;

export interface RepositorySource {
  /** The location and the credentials. */
  readonly repository?: Partial<BackupRepository> | undefined;
  /** Of the repository, or of an encrypted file. */
  readonly passphrase?: string | undefined;
  /** The ID of a backup in the repository, or a prefix. Default: the newest. */
  readonly backupRef?: string | undefined;
}

/** Has exactly one of `file`, `content` and `repository`. */
export interface ClusterBackupSource extends RepositorySource {
  /** The path of a file that `system backup` wrote. */
  readonly file?: string | undefined;
  /** The bytes of such a file. */
  readonly content?: AsyncIterable<Uint8Array> | undefined;
}

export interface ClusterBackupFound {
  readonly kind: "backup-found";
  readonly backupId: string;
  readonly clusterId: string;
  readonly createdAtMs: number;
}

interface OpenedBackup {
  readonly chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  readonly missingImages: readonly string[];
}

/** Undefined if the source names no repository. */
export function repositoryRequest(source: RepositorySource): RepositoryRequest | undefined {
  const { backupRef = "", passphrase = "", repository } = source;
  return repository && { repository: BackupRepository.create(repository), passphrase, backupRef };
}

/** A repository also has images, which this loads. Throws for an unreadable file before anything is sent. */
export async function openBackup(
  client: OperationClient,
  source: ClusterBackupSource,
  onProgress: OnProgress<ClusterBackupFound | BackupImageLoaded>,
): Promise<OpenedBackup> {
  const { content, file } = source;
  const request = repositoryRequest(source);
  if ([content, file, request].filter((each) => each !== undefined).length !== 1)
    throw invalid('a restore needs exactly one of "file", "content" and "repository"');
  if (request !== undefined) return fetchBackup(client, request, onProgress);
  if (source.backupRef !== undefined) throw invalid('"backupRef" needs "repository"');
  return { chunks: content ?? (await openFile(file ?? "")), missingImages: [] };
}

export async function* uploads(chunks: OpenedBackup["chunks"], header: RestoreHeader): AsyncGenerator<RestoreUpload> {
  yield { part: { $case: "header", value: header } };
  for await (const chunk of chunks)
    for (const value of inChunks(chunk, CHUNK_BYTES)) yield { part: { $case: "chunk", value } };
}

async function openFile(path: string): Promise<AsyncIterable<Uint8Array>> {
  let isFile: boolean;
  try {
    isFile = (await stat(path)).isFile();
  } catch (error) {
    throw causedBy(error, "NotFound", `cannot read the backup ${path}`);
  }
  if (!isFile)
    throw invalid(`${path} is not a regular file; specify a file written by 'tsswarm system backup --output'`);
  return createReadStream(path, { highWaterMark: CHUNK_BYTES });
}

async function fetchBackup(
  client: OperationClient,
  request: RepositoryRequest,
  onProgress: OnProgress<ClusterBackupFound | BackupImageLoaded>,
): Promise<OpenedBackup> {
  const { signal } = client;
  const local = await client.local();
  const parts = await Array.fromAsync(local.fetchClusterState(request, { signal }));
  const backup = parts[0]?.backup;
  if (backup === undefined) throw invalid("the daemon sent no backup");
  const { clusterId, createdAtMs, id } = backup;
  onProgress({ kind: "backup-found", backupId: id, clusterId, createdAtMs });
  // A node that is in a cluster will reject the restore. Loading the images would still change what its image names
  // refer to, so they are skipped there.
  const { nodeId } = await local.info({ nodeIdOnly: true }, { signal });
  const missingImages = nodeId === "" ? await loadBackupImages(client, { ...request, backupRef: id }, onProgress) : [];
  return { chunks: parts.map(({ chunk }) => chunk), missingImages };
}
