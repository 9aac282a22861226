// Implements the leader's operations on a repository with restic.

import { once } from "node:events";
import { PassThrough } from "node:stream";
import { childSignal } from "../../../proto/base/abort.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import type { BackupBlob, Repositories, SealedState, StoredState } from "../../../proto/model/volume/repository.ts";
import { findDamage } from "./check.ts";
import { forget, prune, repairIndex, unlock } from "./cleanup.ts";
import { repositoryError } from "./failure.ts";
import { connect, removeKey } from "./keys.ts";
import { despitePrune, isIndexSound } from "./pack-index.ts";
import { LONG, type Remote, type Restic } from "./restic.ts";
import { createSnapshot, findBackup, listBackups } from "./snapshots.ts";
import { isSnapshotId } from "./tags.ts";

const STATE_FILE = "cluster.backup";
/** A little more than the largest state that can be restored. */
const STATE_BYTES_MAX = 1_100 * 2 ** 20;

const IMAGES_DIR = "/images";

export function resticRepositories(restic: Restic): Repositories {
  const creating = new KeyedLock();
  const at = (repository: BackupRepository): Remote => ({ restic, repository });
  return {
    // Two concurrent inits would leave two master keys.
    connect: (repository, passphrase, signal) =>
      creating.run(repository.url.replace(/\/+$/, ""), () => connect(at(repository), passphrase, signal)),
    removeKey: (repository, passphrase, signal) => removeKey(at(repository), passphrase, signal),
    list: (repository, volume, signal) => listBackups(at(repository), volume, signal),
    forget: (repository, ids, signal) => forget(at(repository), ids, signal),
    prune: (repository, extent, signal) => prune(at(repository), extent, signal),
    isIndexSound: (repository, signal) => isIndexSound(at(repository), signal),
    repairIndex: (repository, signal) => repairIndex(at(repository), signal),
    findDamage: (repository, share, signal) => findDamage(at(repository), share, signal),
    unlock: (repository, which, signal) => unlock(at(repository), which, signal),
    storeState: (repository, state, signal) => storeState(at(repository), state, signal),
    fetchBlob: (repository, blob, signal) => fetchBlob(at(repository), blob, signal),
    fetchState: (repository, id, signal) => fetchState(at(repository), id, signal),
  };
}

/** It goes through a file, because restic would take a pipe that breaks for a complete backup. */
async function storeState(remote: Remote, state: SealedState, signal: AbortSignal): Promise<StoredState> {
  const { clusterId, node, onWaiting } = state;
  const chunks = await Array.fromAsync(state.chunks);
  const sizeBytes = chunks.reduce((sum, { length }) => sum + length, 0);
  const { series } = remote.repository;
  const description = { volume: "", stack: "", node, clusterId, series, sizeBytes, entries: 1, capacityBytes: 0 };
  const mounts = state.imagesDir === undefined ? [] : [{ source: state.imagesDir, target: IMAGES_DIR }];
  return {
    id: await createSnapshot(remote, { description, mounts, onWaiting, files: { [STATE_FILE]: chunks } }, signal),
    sizeBytes,
  };
}

async function* fetchState(remote: Remote, id: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  yield* await despitePrune(remote, () => readState(remote, id, signal), signal);
}

async function readState(remote: Remote, id: string, signal: AbortSignal): Promise<readonly Buffer[]> {
  const { repository, restic } = remote;
  const backup = await findBackup(remote, id, signal);
  const chunks: Buffer[] = [];
  let bytes = 0;
  const onOutput = (chunk: Buffer): void => {
    bytes += chunk.length;
    if (bytes <= STATE_BYTES_MAX) chunks.push(chunk);
    else throw repositoryError(repository, { code: "ResourceExhausted", text: `backup ${id} is too large` });
  };
  const args = ["dump", "--quiet", backup.id, `/${STATE_FILE}`];
  await restic.run(repository, { args, onOutput, access: "read", limits: LONG }, signal);
  return chunks;
}

/** Streams one blob of the images that a backup of the cluster's state includes. */
async function* fetchBlob(
  { repository, restic }: Remote,
  { backupId, digest }: BackupBlob,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const hex = /^sha256:([0-9a-f]{64})$/.exec(digest)?.[1];
  if (hex === undefined || !isSnapshotId(backupId)) throw invalid("invalid backup ID or digest");
  const until = childSignal(signal);
  const output = new PassThrough({ highWaterMark: 2 ** 20 });
  const onOutput = (chunk: Buffer): Promise<unknown> | undefined =>
    output.write(chunk) ? undefined : once(output, "drain", { signal: until.signal });
  const args = ["dump", "--quiet", backupId, `${IMAGES_DIR}/${hex}`];
  const exited = restic.run(repository, { args, onOutput, access: "read", limits: LONG }, until.signal).then(
    () => output.end(),
    (error: unknown) => output.destroy(error as Error),
  );
  try {
    yield* output as AsyncIterable<Uint8Array>;
  } finally {
    until.abort();
    until.release();
    await exited;
  }
}
