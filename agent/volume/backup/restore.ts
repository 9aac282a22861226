// The restore job: extracts a backup into a staged copy, which the leader then activates.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { removeLargeTree, syncFileSystem } from "../../../native/index.ts";
import { assert } from "../../../proto/base/assert.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { printBytes } from "../../../proto/base/units.ts";
import type { StoredBackup } from "../../../proto/model/volume/repository.ts";
import { sizedOptions } from "../../../proto/model/volume/sized.ts";
import type { SizedVolumes } from "../btrfs/sized-volumes.ts";
import { DATA } from "../record.ts";
import { checkStack } from "../request.ts";
import { LONG, type Restic, SHORT } from "../restic/restic.ts";
import { type Remote, findBackup } from "../restic/snapshots.ts";
import type { JobHandler, JobRun, VolumeCopies, VolumeStaging } from "../types.ts";
import { remoteOf } from "./back-up.ts";
import { countContents } from "./contents.ts";
import { FILES_DIR, MANIFEST_BYTES_MAX, MANIFEST_FILE, type Manifest } from "./manifest.ts";
import { damaged, parseManifest, restoredVolume } from "./manifest.ts";

/** `restore --sparse` exists from restic 0.15. */
const SPARSE_SINCE_MINOR = 15;

export interface RestoreDeps {
  readonly restic: Restic;
  readonly copies: Pick<VolumeCopies, "checkReplaceable" | "locked">;
  readonly staging: VolumeStaging;
  readonly sized: () => Promise<Pick<SizedVolumes, "emptyStaged">>;
}

export function restoreHandler(deps: RestoreDeps): JobHandler {
  const { copies, staging } = deps;
  return {
    async run(run) {
      const { job, signal } = run;
      assert(job.work?.$case === "restore", "the restore handler gets only restore jobs");
      const work = job.work.value;
      const remote = remoteOf(deps.restic, run);
      // After a restart, the leader may already be activating it.
      if (await staging.isComplete(work.stagedId)) return {};
      const existing = await copies.locked(job.volume, ({ volume }) => Promise.resolve(volume), signal);
      if (existing !== undefined && work.stack !== "") checkStack(existing.record, work.stack);
      await copies.checkReplaceable(job.volume, { lineage: "", overwrite: work.overwrite });
      const backup = await findBackup(remote, work.snapshotId, signal);
      if (backup.kind !== "volume")
        throw preconditionError(
          `backup ${backup.id.slice(0, 8)} holds the cluster's state; use 'tsswarm system restore'`,
        );
      const manifest = await readManifest(remote, backup, signal);
      const sparse = await writesHoles(remote, signal);
      const needBytes = sparse ? manifest.allocatedBytes : Math.max(manifest.allocatedBytes, backup.sizeBytes);
      const template = restoredVolume(job.volume, manifest, work);
      const capacityBytes = sizedOptions(template.options)?.capacityBytes;
      if (capacityBytes !== undefined && needBytes > capacityBytes)
        throw preconditionError(
          `the backup needs ${printBytes(needBytes)}, but volume ${job.volume} has size ${printBytes(capacityBytes)}; raise the size in the service's mount`,
        );
      const staged = await staging.staged(work.stagedId, template);
      const sized = capacityBytes === undefined ? undefined : await deps.sized();
      const dir = await (sized === undefined ? emptied(join(staged.path, DATA)) : sized.emptyStaged(staged, signal));
      if (sized === undefined) await staging.checkSpace(needBytes, `volume ${job.volume}`);
      await extract(remote, { backup, dir, sparse }, run);
      await syncFileSystem(dir, signal);
      await staging.complete(work.stagedId);
      const lostHoles = !sparse && backup.sizeBytes > manifest.allocatedBytes;
      const warnings = lostHoles ? ["sparse files now take their full size: restic 0.15 or later keeps holes"] : [];
      return { doneBytes: backup.sizeBytes, totalBytes: backup.sizeBytes, snapshotId: backup.id, warnings };
    },
  };
}

/** Removes what an interrupted attempt left. */
async function emptied(dir: string): Promise<string> {
  await removeLargeTree(dir);
  await mkdir(dir);
  return dir;
}

async function readManifest(remote: Remote, { id }: StoredBackup, signal: AbortSignal): Promise<Manifest> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  const onOutput = (chunk: Buffer): void => {
    bytes += chunk.length;
    if (bytes > MANIFEST_BYTES_MAX) throw damaged();
    chunks.push(chunk);
  };
  const args = ["dump", "--quiet", id, `/${MANIFEST_FILE}`];
  await remote.restic.run(remote.repository, { args, onOutput, access: "read", limits: LONG }, signal);
  return parseManifest(Buffer.concat(chunks).toString());
}

async function writesHoles({ repository, restic }: Remote, signal: AbortSignal): Promise<boolean> {
  const { stdout } = await restic.run(repository, { args: ["version"], access: "read", limits: SHORT }, signal);
  const minor = /^restic 0\.(\d+)/.exec(stdout)?.[1];
  return minor === undefined || Number(minor) >= SPARSE_SINCE_MINOR;
}

async function extract(
  { repository, restic }: Remote,
  { backup, dir, sparse }: { readonly backup: StoredBackup; readonly dir: string; readonly sparse: boolean },
  { progress, signal }: JobRun,
): Promise<void> {
  const { entries, id, sizeBytes } = backup;
  progress({ doneBytes: 0, totalBytes: sizeBytes });
  const options = ["--quiet", "--verify", "--target=/restore", `--include=/${FILES_DIR}`];
  await restic.run(
    repository,
    {
      args: ["restore", ...options, ...(sparse ? ["--sparse"] : []), id],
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
