// Fills the staged copy of a restore from a snapshot on this node or on the job's peer.

import { measureTree } from "../../../../native/index.ts";
import { isDiskFull } from "../../../../proto/base/disk-full.ts";
import type { RestoreWork, SnapshotRef } from "../../../../proto/gen/volume-jobs.ts";
import { kindOf } from "../../backends.ts";
import { restoredVolume } from "../../backup/manifest.ts";
import { fillStaged } from "../../backup/room.ts";
import { packList, unpackList } from "../../carried-list.ts";
import { copyOf } from "../../record.ts";
import { type CopyTarget, checkExit, copyLocally } from "../../rsync/command.ts";
import type { TreeSize } from "../../rsync/mirror.ts";
import { receiveFiles } from "../../rsync/receive.ts";
import type { Trashed } from "../../trash/entry.ts";
import { withTrashedFiles } from "../../trash/replaced.ts";
import type { JobResult, JobRun, LockedVolume } from "../../types.ts";
import { stageInPlace } from "../in-place/stage.ts";
import type { SizedVolumes } from "../sized-volumes.ts";
import { cloneSnapshot } from "./clone.ts";
import { listHistory } from "./entries.ts";
import { type SnapshotRecord, withSnapshotFiles, withSourcePool } from "./source.ts";
import { readAnnouncement } from "./transfer.ts";

interface Restore {
  readonly sized: SizedVolumes;
  readonly run: JobRun;
  readonly work: RestoreWork;
  readonly snapshot: SnapshotRef;
}

interface Files {
  readonly record: SnapshotRecord;
  readonly size: TreeSize;
  /** Called again after the target has run out of space. */
  readonly copy: (target: CopyTarget) => Promise<void>;
}

interface Filled {
  readonly dir: string;
  readonly result: JobResult;
}

/** Starts from the beginning, and leaves the staged copy incomplete. `dir` has the files. */
export function fillFromSnapshot(restore: Restore): Promise<Filled> {
  const { run, sized, snapshot } = restore;
  const { job, signal } = run;
  if (job.peerNodeId !== "") return fromPeer(restore);
  if (snapshot.volume === job.volume) return fromOwnPool(restore);
  return withSnapshotFiles(sized, { snapshot, signal }, (files, until) => fromDirectory(restore, files, until));
}

/** Like `fillFromSnapshot`, for data that a restore has replaced. Its entry has the record of that time. */
export async function fillFromTrash(restore: Restore, entry: Trashed): Promise<Filled> {
  const { run, sized, snapshot } = restore;
  const { job, signal } = run;
  const record = { ...entry.record, lineage: "", list: await packList(entry) };
  const hasSnapshot = async ({ volume }: LockedVolume): Promise<boolean> =>
    volume?.record.name === snapshot.volume &&
    kindOf(volume.record) === "sized" &&
    (await listHistory(await sized.pool(volume, signal))).some(({ id }) => id === snapshot.id);
  if (await sized.deps.copies.locked(job.volume, hasSnapshot, signal)) return fromOwnPool(restore, record);
  return withTrashedFiles(sized, { entry, signal }, (dir) => fromDirectory(restore, { dir, record }, signal));
}

/** The clone shares all its data with the snapshot, so this takes the same time at any size. */
function fromOwnPool({ run, sized, snapshot, work }: Restore, known?: SnapshotRecord): Promise<Filled> {
  return withSourcePool(sized, { snapshot, signal: run.signal }, async ({ pool, record: derived }, signal) => {
    const record = known ?? derived;
    const create = (to: string): Promise<void> => cloneSnapshot(pool, { ...snapshot, to, isReadOnly: false }, signal);
    const template = restoredVolume(record.name, record, work);
    const { dir, path } = await stageInPlace(sized, { pool, template, create, stagedId: work.stagedId }, signal);
    if (record.list !== undefined) await unpackList(record.list, { path });
    return { dir, result: {} };
  });
}

async function fromDirectory(
  restore: Restore,
  { dir: from, record }: { readonly dir: string; readonly record: SnapshotRecord },
  signal: AbortSignal,
): Promise<Filled> {
  const copy = async (target: CopyTarget): Promise<void> =>
    checkExit(await copyLocally({ ...target, from }, signal), { final: true });
  return copyFiles(restore, { record, size: await measureTree(from, signal), copy });
}

async function fromPeer(restore: Restore): Promise<Filled> {
  const { connect, signal } = restore.run;
  let pipe = await connect();
  try {
    const first = await readAnnouncement(pipe);
    let isUsed = false;
    const copy = async (target: CopyTarget): Promise<void> => {
      if (isUsed) {
        pipe.destroy();
        pipe = await connect();
      }
      const { size } = isUsed ? await readAnnouncement(pipe) : first;
      isUsed = true;
      await receiveFiles({ pipe, final: true }, { ...target, sparse: size.sparseFiles > 0 }, signal);
    };
    // An error while the copy is being prepared is reported by the next read.
    pipe.on("error", () => undefined);
    return await copyFiles(restore, { ...first, copy });
  } finally {
    pipe.destroy();
  }
}

async function copyFiles({ run, sized, snapshot, work }: Restore, { copy, record, size }: Files): Promise<Filled> {
  const { job, progress, signal } = run;
  const { copies, staging } = sized.deps;
  const { allocatedBytes, bytes: totalBytes, entries } = size;
  const fill = async (to: string): Promise<"done" | "full"> => {
    const onProgress = (bytes: number): void => progress({ doneBytes: Math.min(bytes, totalBytes), totalBytes });
    onProgress(0);
    try {
      await copy({ to, sparse: size.sparseFiles > 0, onProgress });
      return "done";
    } catch (error) {
      if (isDiskFull(error)) return "full";
      throw error;
    }
  };
  const existing = await copies.locked(job.volume, ({ volume }) => Promise.resolve(volume?.record), signal);
  const isSized = existing !== undefined && kindOf(existing) === "sized";
  // A plain volume stays plain, unless its mount requests a size.
  const options = existing !== undefined && !isSized ? {} : record.options;
  const template = restoredVolume(job.volume, { ...record, name: snapshot.volume, options }, work);
  // Only another copy of the same data may join this copy's history.
  const keepsHistory =
    isSized && snapshot.volume === job.volume && record.lineage !== "" && copyOf(existing).lineage === record.lineage;
  const { dir, path, warnings } = await fillStaged(
    { staging, sized: () => Promise.resolve(sized) },
    {
      stagedId: work.stagedId,
      template,
      needBytes: allocatedBytes,
      worstBytes: totalBytes,
      entries,
      keepsHistory,
      keepsSize: work.isFromOtherStack,
      fill,
    },
    signal,
  );
  if (record.list !== undefined) await unpackList(record.list, { path });
  return { dir, result: { doneBytes: totalBytes, totalBytes, warnings } };
}
