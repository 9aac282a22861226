// Grows a volume. Its record names the growth meanwhile, so that the size is also right after an error or a crash:
// replicas, moves and the reserve for snapshots are all limited by the recorded size.

import { sizeOption } from "../../../proto/model/volume/sized.ts";
import type { VolumeRecord } from "../record.ts";
import type { LockedVolume } from "../types.ts";
import { FINISH_MS_MAX, imageBytes, spaceOf } from "./image.ts";
import type { Pool } from "./pool.ts";

/** btrfs rounds its size down to whole sectors. */
const SECTOR_BYTES_MAX = 65_536;

export async function growVolume(
  pool: Pool,
  { record, save, toBytes }: Pick<LockedVolume, "save"> & { readonly record: VolumeRecord; readonly toBytes: number },
  signal: AbortSignal,
): Promise<void> {
  const growth = { toBytes, fileBytes: await imageBytes(pool.dir), totalBytes: (await spaceOf(pool.dir)).totalBytes };
  await save({ ...record, growth });
  try {
    await pool.grow(toBytes, signal);
  } catch (error) {
    const settled = await settleGrowth(pool, { ...record, growth });
    await save(settled);
    if (settled.options["size"] !== sizeOption(toBytes)) throw error;
    return;
  }
  await save(withSize(record, toBytes));
  pool.capacityBytes = toBytes;
}

/** An interrupted growth counts if the file system has grown, and is undone otherwise. Returns the record to save. */
export async function settleGrowth(pool: Pool, { growth, ...record }: VolumeRecord): Promise<VolumeRecord> {
  if (growth === undefined || growth.toBytes <= pool.capacityBytes) return record;
  if (await pool.undoGrowth(growth, AbortSignal.timeout(FINISH_MS_MAX))) return record;
  const hasGrown = (await spaceOf(pool.dir)).totalBytes > growth.toBytes - SECTOR_BYTES_MAX;
  return hasGrown ? withSize(record, growth.toBytes) : record;
}

function withSize(record: VolumeRecord, bytes: number): VolumeRecord {
  return { ...record, growth: undefined, options: { ...record.options, size: sizeOption(bytes) } };
}
