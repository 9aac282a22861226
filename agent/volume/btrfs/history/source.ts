// Reads a snapshot for a restore: its files, and the labels and the list of sent files that describe them.

import { stat } from "node:fs/promises";
import { unlessMissing } from "../../../../proto/base/disk.ts";
import { SwarmError, notFound, preconditionError } from "../../../../proto/base/errors.ts";
import type { SnapshotRef } from "../../../../proto/gen/volume-jobs.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { LIST_LABEL, MIXED_CONTENT, SEED_LABEL, changedAtOf } from "../../../../proto/model/volume/directory.ts";
import { kindOf } from "../../backends.ts";
import { packList } from "../../carried-list.ts";
import { checkMountable, isSpare } from "../../copy-rules.ts";
import { listPath } from "../../image-files.ts";
import { copyOf } from "../../record.ts";
import type { LockedVolume, StoredVolume, VolumeTemplate } from "../../types.ts";
import type { Pool } from "../pool.ts";
import type { SizedVolumes } from "../sized-volumes.ts";
import { dataIn } from "../subvolumes.ts";
import { cloneSnapshot } from "./clone.ts";
import { listHistory } from "./entries.ts";

/** The volume as it was when the snapshot was taken. */
export interface SnapshotRecord extends VolumeTemplate {
  readonly lineage: string;
  /** From `packList`. */
  readonly list: string | undefined;
}

/** A removal of the volume aborts `use`, because a reader must not hold up its owner. */
export async function withSourcePool<T>(
  sized: SizedVolumes,
  { signal, snapshot }: { readonly snapshot: SnapshotRef; readonly signal: AbortSignal },
  use: (source: { readonly pool: Pool; readonly record: SnapshotRecord }, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const begin = async (locked: LockedVolume): Promise<{ readonly done: Promise<T> }> => {
    const volume = checkSource(locked.volume, snapshot);
    await sized.open(volume, signal);
    const pool = await sized.pool(volume, signal);
    const entry = (await listHistory(pool)).find(({ id }) => id === snapshot.id);
    const record = await recordAt(volume, entry?.createdAtMs ?? Infinity);
    const done = pool.use((until) => use({ pool, record }, until), signal);
    done.catch(() => undefined);
    return { done };
  };
  return (await sized.deps.copies.locked(snapshot.volume, begin, signal)).done;
}

/** Calls `read` with a read-only directory that has the snapshot's files. */
export function withSnapshotFiles<T>(
  sized: SizedVolumes,
  request: { readonly snapshot: SnapshotRef; readonly signal: AbortSignal },
  read: (files: { readonly dir: string; readonly record: SnapshotRecord }, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return withSourcePool(sized, request, ({ pool, record }, signal) =>
    pool.withTemporary(async (to) => {
      await cloneSnapshot(pool, { ...request.snapshot, to, isReadOnly: true }, signal);
      return read({ dir: dataIn(to), record }, signal);
    }, signal),
  );
}

function checkSource(
  volume: StoredVolume | undefined,
  { id, isOfReplica, stack, volume: name }: SnapshotRef,
): StoredVolume {
  if (volume === undefined) throw notFound(`volume ${name} is no longer on the node that had its snapshot`);
  const { record } = volume;
  if (stack !== undefined && (record.labels[STACK_LABEL] ?? "") !== stack)
    throw new SwarmError("PermissionDenied", `volume ${name} on the node does not belong to the requested stack`);
  if (kindOf(record) !== "sized")
    throw preconditionError(`volume ${name} has no snapshots: only volumes with the option size do`);
  if (id === "" && isOfReplica !== true && isSpare(record)) checkMountable(record);
  return volume;
}

/**
 * A snapshot does not record which files a deploy had sent. If a deploy has changed them since, the list is left out, so
 * that the next `up` compares the files instead of taking them for a service's edits.
 */
async function recordAt(volume: StoredVolume, atMs: number): Promise<SnapshotRecord> {
  const { path, record } = volume;
  const { labels, name, options } = record;
  const { [LIST_LABEL]: digest, ...others } = labels;
  const listed = digest === undefined ? undefined : await stat(listPath({ path, digest })).catch(unlessMissing);
  const about = { name, options, lineage: copyOf(record).lineage };
  if (SEED_LABEL in labels && Math.max(listed?.mtimeMs ?? 0, changedAtOf(record)) > atMs)
    return { ...about, labels: { ...others, [SEED_LABEL]: MIXED_CONTENT }, list: undefined };
  return { ...about, labels, list: await packList(volume) };
}
