// The entries of the trash for data that was replaced in place. The data is a snapshot in the volume's own file system,
// and the entry has a hard link to that file system's image. So it outlives whatever happens to the volume.

import { link, mkdir, realpath, rm, symlink } from "node:fs/promises";
import { join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { hasErrno, notFound } from "../../../proto/base/errors.ts";
import { listHistory } from "../btrfs/history/entries.ts";
import { IMAGE, attachImage, poolOf } from "../btrfs/image.ts";
import type { SizedPools } from "../btrfs/types.ts";
import { dataIn } from "../btrfs/subvolumes.ts";
import { packList, unpackList } from "../carried-list.ts";
import { writeRecord } from "../record.ts";
import type { StoredVolume } from "../types.ts";
import { type Disposal, type ReplacedSnapshot, SNAPSHOT_FILE, type Trashed } from "./entry.ts";

/** Call it before the snapshot joins the history, because `tidyPool` deletes one that has no entry. */
export async function trashSnapshot(
  { deps: { staging, trash } }: SizedPools,
  {
    remover,
    snapshot,
    volume,
  }: Pick<Disposal, "remover"> & Readonly<{ volume: StoredVolume; snapshot: ReplacedSnapshot }>,
): Promise<Trashed> {
  const entry = { record: volume.record, path: staging.temporary() };
  const [from, to] = [join(volume.path, IMAGE), join(entry.path, IMAGE)];
  try {
    await mkdir(entry.path, { mode: 0o700 });
    await link(from, to).catch(async (error: unknown) => {
      // The volume is on a disk of its own, where a removal leaves its files.
      if (!hasErrno(error, "EXDEV")) throw error;
      await symlink(await realpath(from), to);
    });
    const list = await packList(volume);
    if (list !== undefined) await unpackList(list, entry);
    await writeAtomic(join(entry.path, SNAPSHOT_FILE), JSON.stringify(snapshot), { sync: true });
    await writeRecord(entry.path, entry.record);
    return await trash.add({ ...entry, snapshot }, { cause: "replaced", remover });
  } finally {
    await rm(entry.path, { recursive: true, force: true });
  }
}

/** Calls `read` with the entry's files. The volume may have the same file system mounted, so nothing is written to it. */
export async function withTrashedFiles<T>(
  sized: SizedPools,
  { entry, signal }: { readonly entry: Trashed; readonly signal: AbortSignal },
  read: (dir: string) => Promise<T>,
): Promise<T> {
  try {
    await attachImage(entry.path, signal);
    const found = (await listHistory({ root: poolOf(entry.path) })).find(({ id }) => id === entry.snapshot?.id);
    if (found === undefined)
      throw notFound(`the restore of volume ${entry.record.name} was interrupted before it replaced this data`);
    return await read(dataIn(found.dir));
  } finally {
    await sized.detach(entry, new AbortController().signal);
  }
}
