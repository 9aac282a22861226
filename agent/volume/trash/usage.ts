// The trash's share of the disk, and what follows as the disk fills. At NEARLY_FULL_PERCENT the node is reported as
// nearly full and takes no new volumes. Only from PURGE_PERCENT do entries go before their time.

import type { StatsFs } from "node:fs";
import { stat, statfs } from "node:fs/promises";
import { join } from "node:path";
import { NEARLY_FULL_PERCENT, isNearlyFull } from "../../../proto/base/disk-full.ts";
import { SwarmError, exhausted } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";
import { VOLUMES_MAX } from "../../../proto/model/volume/volume.ts";
import { kindOf } from "../backends.ts";
import { countContents } from "../backup/contents.ts";
import { IMAGE } from "../btrfs/image.ts";
import type { Trashed } from "./entry.ts";
import type { NodeTrash } from "./trash.ts";
import { PURGE_HINT } from "./hint.ts";

export const PURGE_PERCENT = 95;
/** It is above NEARLY_FULL_PERCENT, so that an early purge does not make room for new volumes. */
const PURGED_PERCENT = 93;

type Counts = Pick<StatsFs, "bavail" | "bfree" | "blocks" | "bsize" | "ffree" | "files">;

/** The space to free before services run out of it. For a lack of inodes it is one byte, which takes one entry. */
export function excessBytes({ bavail, bfree, blocks, bsize, ffree, files }: Counts): number {
  const used = blocks - bfree;
  const percent = (used + bavail) / 100;
  if (used > 0 && used >= PURGE_PERCENT * percent) return Math.ceil((used - PURGED_PERCENT * percent) * bsize);
  return files > 0 && files - ffree >= (PURGE_PERCENT * files) / 100 ? 1 : 0;
}

/** Throws ResourceExhausted if a new volume would bring the entries closer to an early purge. */
export async function checkRoomBesideTrash(trash: NodeTrash, name: string): Promise<void> {
  if (trash.list().length >= VOLUMES_MAX)
    throw exhausted(`cannot create volume ${name}: this node has ${VOLUMES_MAX} removed volumes; ${PURGE_HINT}`);
  if (!isNearlyFull(await statfs(trash.dir), false)) return;
  throw new SwarmError(
    "ResourceExhausted",
    `not enough disk space for volume ${name}: the disk is over ${NEARLY_FULL_PERCENT}% full; ${PURGE_HINT}`,
    { reason: because("no-space") },
  );
}

/** The space that purging the entry frees. It is measured once. */
export async function sizeOf({ sizes }: NodeTrash, entry: Trashed, signal: AbortSignal): Promise<number> {
  const measure = async (): Promise<number> =>
    kindOf(entry.record) === "sized"
      ? (await stat(join(entry.path, IMAGE))).size
      : (await countContents(entry.path, signal)).allocatedBytes;
  const bytes =
    sizes.get(entry) ??
    entry.snapshot?.sizeBytes ??
    (await measure().catch(() => {
      // It has left the trash meanwhile, or its paths are too long to read.
      signal.throwIfAborted();
      return 0;
    }));
  sizes.set(entry, bytes);
  return bytes;
}

export async function trashBytes(trash: NodeTrash, signal: AbortSignal): Promise<number> {
  let bytes = 0;
  for (const entry of trash.list()) bytes += await sizeOf(trash, entry, signal);
  return bytes;
}
