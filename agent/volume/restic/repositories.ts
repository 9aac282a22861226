// Implements the leader's operations on a repository with restic.

import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import type { Repositories, SealedState, StoredState } from "../../../proto/model/volume/repository.ts";
import { IMAGES_DIR, fetchBlob } from "./blobs.ts";
import { repositoryError } from "./failure.ts";
import { connect, removeKey } from "./keys.ts";
import { LONG, type Restic } from "./restic.ts";
import { type Remote, createSnapshot, findBackup, forget, listBackups } from "./snapshots.ts";

const STATE_FILE = "cluster.backup";
/** A little more than the largest state that can be restored. */
const STATE_BYTES_MAX = 1_100 * 2 ** 20;
/** Limits how long a prune keeps backups waiting. The next one continues. */
const REPACK_MAX = "5G";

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
    prune: async (repository, signal) => {
      const args = ["prune", "--quiet", `--max-repack-size=${REPACK_MAX}`];
      await restic.run(repository, { args, access: "write", limits: LONG }, signal);
    },
    storeState: (repository, state, signal) => storeState(at(repository), state, signal),
    fetchBlob: (repository, blob, signal) => fetchBlob(at(repository), blob, signal),
    fetchState: (repository, id, signal) => fetchState(at(repository), id, signal),
  };
}

/** It goes through a file, because restic would take a pipe that breaks for a complete backup. */
async function storeState(remote: Remote, state: SealedState, signal: AbortSignal): Promise<StoredState> {
  const { clusterId, node } = state;
  const chunks = await Array.fromAsync(state.chunks);
  const sizeBytes = chunks.reduce((sum, { length }) => sum + length, 0);
  const { series } = remote.repository;
  const description = { volume: "", stack: "", node, clusterId, series, sizeBytes, entries: 1, capacityBytes: 0 };
  const mounts = state.imagesDir === undefined ? [] : [{ source: state.imagesDir, target: IMAGES_DIR }];
  return {
    id: await createSnapshot(remote, { description, mounts, files: { [STATE_FILE]: chunks } }, signal),
    sizeBytes,
  };
}

async function* fetchState(remote: Remote, id: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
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
  yield* chunks;
}
