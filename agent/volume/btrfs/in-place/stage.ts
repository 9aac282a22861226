// Stages a restore inside the file system of the volume that it replaces, so that the volume keeps its history. The
// data is in `pool/staged/ID/data`, and the staged copy has only the record, the list of sent files and a marker.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { writeAtomic } from "../../../../proto/base/durable.ts";
import { exhausted } from "../../../../proto/base/errors.ts";
import { kindOf } from "../../backends.ts";
import { type Filled, type Filling, sizeToHold } from "../../backup/room.ts";
import { exists } from "../../content.ts";
import { IN_POOL } from "../../staging.ts";
import type { LockedVolume, VolumeTemplate } from "../../types.ts";
import type { Pool } from "../pool.ts";
import type { SizedPools } from "../types.ts";
import { createSubvolume, dataIn } from "../subvolumes.ts";
import { STAGED, borrowRoom, noteRoom } from "./room.ts";

interface Staging {
  readonly pool: Pool;
  readonly stagedId: string;
  readonly template: VolumeTemplate;
  /** Creates the subvolume in an empty directory. */
  readonly create: (dir: string) => Promise<void>;
}

/** Discards what an interrupted attempt left. `tidyPool` deletes the data once the staged copy is gone. */
export async function stageInPlace(
  sized: SizedPools,
  { create, pool, stagedId, template }: Staging,
  signal: AbortSignal,
): Promise<Filled> {
  const { path } = await sized.deps.staging.staged(stagedId, template);
  await writeAtomic(join(path, IN_POOL), "", { sync: true });
  const to = join(pool.root, STAGED, stagedId);
  if (await exists(to)) await pool.delete(to);
  await pool.withTemporary(async (dir) => {
    await create(dir);
    await pool.withReserve(() => mkdir(join(pool.root, STAGED), { recursive: true, mode: 0o700 }), signal);
    await pool.move({ from: dir, to });
  }, signal);
  await pool.sync(signal);
  return { dir: dataIn(to), path, warnings: [] };
}

/**
 * Like `fillStaged`. The files share nothing with the volume's, so its file grows to hold both. Returns undefined if the
 * node has no such volume with a size.
 */
export async function fillInPlace(
  sized: SizedPools,
  filling: Filling,
  parent: AbortSignal,
): Promise<Filled | undefined> {
  const { entries, fill, needBytes, stagedId, template } = filling;
  const { name } = template;
  const write = async (pool: Pool, signal: AbortSignal): Promise<Filled> => {
    const create = async (dir: string): Promise<void> => {
      await pool.withReserve(() => createSubvolume(dir, signal), signal);
      await noteRoom(pool, { dir, bytes: sizeToHold({ bytes: needBytes, entries }) }, signal);
    };
    const filled = await stageInPlace(sized, { pool, stagedId, template, create }, signal);
    await borrowRoom(pool, signal);
    if ((await fill(filled.dir)) === "full")
      throw exhausted(`the restored files do not fit beside those of volume ${name}: restore them with --as`);
    await pool.sync(signal);
    return filled;
  };
  const begin = async ({ volume }: LockedVolume): Promise<{ readonly done?: Promise<Filled> }> => {
    if (volume === undefined || kindOf(volume.record) !== "sized") return {};
    const pool = await sized.pool(volume, parent);
    const done = pool.use((signal) => write(pool, signal), parent);
    done.catch(() => undefined);
    return { done };
  };
  return (await sized.deps.copies.locked(name, begin, parent)).done;
}
