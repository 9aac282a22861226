// The restore job: fills a staged copy from a backup or a snapshot, which the leader then activates.

import { startConfined } from "../../../native/index.ts";
import { assert } from "../../../proto/base/assert.ts";
import { isSwarmError, preconditionError, rewrap } from "../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { RestoreWork } from "../../../proto/gen/volume-jobs.ts";
import type { StoredBackup } from "../../../proto/model/volume/repository.ts";
import { unpackList } from "../carried-list.ts";
import { LIST_BYTES_MAX } from "../../../proto/rpc/sent-files.ts";
import { checkStack } from "../request.ts";
import { despitePrune } from "../restic/pack-index.ts";
import { LONG, type Remote, type Restic } from "../restic/restic.ts";
import { findBackup } from "../restic/snapshots.ts";
import { resticMinor } from "../restic/version.ts";
import type { JobHandler, JobResult, JobRun, VolumeCopies } from "../types.ts";
import { remoteOf } from "./back-up.ts";
import { countContents } from "./contents.ts";
import {
  FILES_DIR,
  LIST_FILE,
  MANIFEST_BYTES_MAX,
  MANIFEST_FILE,
  damaged,
  parseManifest,
  restoredVolume,
} from "./manifest.ts";
import { type RoomDeps, fillStaged } from "./room.ts";

/** `restore --sparse` exists from restic 0.15. */
const SPARSE_SINCE_MINOR = 15;
/** For older versions, the confinement intercepts SELinux labels, which is slower. */
const EXCLUDE_XATTR_SINCE_MINOR = 18;

export interface RestoreDeps extends RoomDeps {
  readonly restic: Restic;
  readonly copies: Pick<VolumeCopies, "checkReplaceable" | "locked">;
}

/** Making a hole counts as a write, so the times are put back. A file system without holes keeps the zeros. */
const EACH = 'for f; do t=$(stat -c %y "$f") || exit; fallocate --dig-holes "$f"; touch -m -d "$t" "$f" || exit; done';
/** Programs are left alone, because a write removes their capabilities. */
const ALL = `exec find /volume -type f -size +64k ! -perm /7111 -exec sh -c '${EACH}' sh {} +`;

/** Fills the staged copy from the start, and leaves it incomplete. */
export type FillRestore = (run: JobRun, work: RestoreWork) => ReturnType<typeof download>;

export function volumeRestoreHandler(
  deps: RestoreDeps,
  fill: FillRestore = (run, work) => download(deps, run, work),
): JobHandler {
  const { copies, staging } = deps;
  return {
    async run(run) {
      const { job, signal } = run;
      assert(job.work?.$case === "restore", "the restore handler gets only restore jobs");
      const work = job.work.value;
      // After a restart, the leader may already be activating it.
      if (await staging.isComplete(work.stagedId)) return {};
      const existing = await copies.locked(job.volume, ({ volume }) => Promise.resolve(volume), signal);
      if (existing !== undefined && work.stack !== "") checkStack(existing.record, work.stack);
      await copies.checkReplaceable(job.volume, { lineage: "", overwrite: work.overwrite });
      const { result } = await fill(run, work);
      await staging.complete(work.stagedId);
      return result;
    },
  };
}

/** Fills the staged copy from the start, and leaves it incomplete. `dir` has the files. */
export function download(
  deps: Omit<RestoreDeps, "copies">,
  run: JobRun,
  work: RestoreWork,
): Promise<{ readonly dir: string; readonly result: JobResult }> {
  return despitePrune(remoteOf(deps.restic, run), () => downloadOnce(deps, run, work), run.signal);
}

async function downloadOnce(
  deps: Omit<RestoreDeps, "copies">,
  run: JobRun,
  work: RestoreWork,
): Promise<{ readonly dir: string; readonly result: JobResult }> {
  const { job, signal } = run;
  const remote = remoteOf(deps.restic, run);
  const backup = await findBackup(remote, work.snapshotId, signal);
  const { entries, id, sizeBytes } = backup;
  if (backup.kind !== "volume")
    throw preconditionError(`backup ${id.slice(0, 8)} holds the cluster's state; use 'tsswarm system restore'`);
  const manifest = parseManifest(await dump(remote, { id, file: MANIFEST_FILE, bytesMax: MANIFEST_BYTES_MAX }, signal));
  const minor = await resticMinor(remote, signal);
  const sparse = minor >= SPARSE_SINCE_MINOR;
  const flags = [
    ...(sparse ? ["--sparse"] : []),
    ...(minor >= EXCLUDE_XATTR_SINCE_MINOR ? ["--exclude-xattr=security.selinux"] : []),
  ];
  const fillsHoles = !sparse && sizeBytes > manifest.allocatedBytes;
  const fill = async (dir: string): Promise<"done" | "full"> => {
    try {
      await extract(remote, { backup, dir, flags }, run);
    } catch (error) {
      // A restore writes nothing to the repository, so the disk is this node's.
      if (isSwarmError(error, "ResourceExhausted")) return "full";
      throw error;
    }
    if (fillsHoles) await digHoles(dir, signal);
    return "done";
  };
  const template = restoredVolume(job.volume, manifest, work);
  const needBytes = fillsHoles ? sizeBytes : manifest.allocatedBytes;
  const filling = {
    stagedId: work.stagedId,
    template,
    needBytes,
    worstBytes: sizeBytes,
    entries,
    fill,
    keepsHistory: work.keepsHistory,
    keepsSize: work.isFromOtherStack,
  };
  const { dir, path, warnings } = await fillStaged(deps, filling, signal).catch((error: unknown) => {
    if (!fillsHoles || !isSwarmError(error, "ResourceExhausted")) throw error;
    const hint = "restic 0.15 or later would need no space for the holes of sparse files";
    throw rewrap(error, `${error.message}; ${hint}`);
  });
  if (manifest.hasList === true) {
    const list = await dump(remote, { id, file: LIST_FILE, bytesMax: LIST_BYTES_MAX }, signal);
    await unpackList(list, { path });
  }
  return { dir, result: { doneBytes: sizeBytes, totalBytes: sizeBytes, snapshotId: id, warnings } };
}

async function dump(
  remote: Remote,
  { bytesMax, file, id }: { readonly id: string; readonly file: string; readonly bytesMax: number },
  signal: AbortSignal,
): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  const onOutput = (chunk: Buffer): void => {
    bytes += chunk.length;
    if (bytes > bytesMax) throw damaged();
    chunks.push(chunk);
  };
  const args = ["dump", "--quiet", id, `/${file}`];
  await remote.restic.run(remote.repository, { args, onOutput, access: "read", limits: LONG }, signal);
  return Buffer.concat(chunks).toString();
}

async function extract(
  { repository, restic }: Remote,
  { backup, dir, flags }: { readonly backup: StoredBackup; readonly dir: string; readonly flags: readonly string[] },
  { progress, signal }: JobRun,
): Promise<void> {
  const { entries, id, sizeBytes } = backup;
  progress({ doneBytes: 0, totalBytes: sizeBytes });
  const options = ["--quiet", "--verify", "--target=/restore", `--include=/${FILES_DIR}`];
  await restic.run(
    repository,
    {
      args: ["restore", ...options, ...flags, id],
      mounts: [{ source: dir, target: `/restore/${FILES_DIR}`, writable: true }],
      onWritten: (bytes) => progress({ doneBytes: Math.min(bytes, sizeBytes) }),
      access: "extract",
      limits: LONG,
    },
    signal,
  );
  const found = await countContents(dir, signal);
  if (found.entries !== entries || found.sizeBytes !== sizeBytes)
    throw preconditionError(
      `backup ${id.slice(0, 8)} is incomplete: it has ${found.entries} of ${entries} files and ${found.sizeBytes} of ${sizeBytes} bytes; choose another backup, or recover what it has with plain restic`,
    );
}

/** Turns the zeros in restored files back into holes, which restic does by itself only from 0.15. */
async function digHoles(dir: string, signal: AbortSignal): Promise<void> {
  const mounts = [{ source: dir, target: "/volume", writable: true }];
  const program = { path: "/bin/sh", args: ["-c", ALL], mounts, env: { PATH: "/usr/bin:/bin", TZ: "UTC" } };
  const { code, stderr } = await startConfined(program, signal).exited;
  if (code !== 0) throw preconditionError(`cannot restore the holes of sparse files: ${sanitizeLine(stderr)}`);
}
