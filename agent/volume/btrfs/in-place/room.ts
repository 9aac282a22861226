// Lets a volume's file outgrow its size for data that is not the volume's own: what a restore has replaced, and what
// one is about to install. A file "room" beside each such subvolume has the bytes that it needs.

import { join } from "node:path";
import { writeAtomic } from "../../../../proto/base/durable.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { namesIn, readTextIfExists } from "../../../../proto/base/optional-files.ts";
import { listHistory } from "../history/entries.ts";
import { imageBytes, spaceOf } from "../image.ts";
import type { Pool } from "../pool.ts";

/** In the pool. */
export const STAGED = "staged";
const ROOM = "room";
const STEP_BYTES = 16 * 2 ** 20;

export function noteRoom(
  pool: Pool,
  { bytes, dir }: { readonly dir: string; readonly bytes: number },
  signal: AbortSignal,
): Promise<void> {
  return pool.withReserve(() => writeAtomic(join(dir, ROOM), String(bytes), { sync: false }), signal);
}

/**
 * The room for all replaced snapshots, once the live subvolume is one of them. They can hold no more than the file
 * system uses now, so repeated restores of similar data do not add up.
 */
export async function roomAfterReplacing(pool: Pool): Promise<number> {
  const { usedBytes } = await spaceOf(pool.dir);
  const bytes = Math.min(usedBytes, (await replacedRoom(pool)) + pool.capacityBytes);
  return Math.ceil(bytes / STEP_BYTES) * STEP_BYTES;
}

async function replacedRoom(pool: Pool): Promise<number> {
  const replaced = (await listHistory(pool)).filter(({ kind }) => kind === "replaced");
  return Math.max(0, ...(await Promise.all(replaced.map(({ dir }) => roomIn(dir)))));
}

/** Throws ResourceExhausted if the host lacks the space. */
export async function borrowRoom(pool: Pool, signal: AbortSignal): Promise<void> {
  await countRoom(pool);
  await growTo(pool, pool.capacityBytes + pool.lentBytes, signal);
}

/**
 * Takes as much of the room as the host can spare. Replaced data needs it only as the volume is rewritten, so a
 * shortage must not fail a restore. `tidyPool` takes the rest later.
 */
export async function borrowSomeRoom(pool: Pool, signal: AbortSignal): Promise<void> {
  await countRoom(pool);
  const fileBytes = await imageBytes(pool.dir);
  if (pool.lentBytes === 0) return;
  for (let bytes = pool.capacityBytes + pool.lentBytes - fileBytes; bytes > 0; bytes = halved(bytes)) {
    try {
      await growTo(pool, fileBytes + bytes, signal);
      return;
    } catch (error) {
      if (!isSwarmError(error, "ResourceExhausted")) throw error;
    }
  }
}

async function countRoom(pool: Pool): Promise<void> {
  const staged = await namesIn(join(pool.root, STAGED));
  const rooms = await Promise.all(staged.map((id) => roomIn(join(pool.root, STAGED, id))));
  pool.lentBytes = rooms.reduce((total, bytes) => total + bytes, await replacedRoom(pool));
}

async function growTo(pool: Pool, sizeBytes: number, signal: AbortSignal): Promise<void> {
  if ((await imageBytes(pool.dir)) < sizeBytes) await pool.grow(sizeBytes, signal);
}

async function roomIn(dir: string): Promise<number> {
  return Number(await readTextIfExists(join(dir, ROOM))) || 0;
}

function halved(bytes: number): number {
  return Math.floor(bytes / 2 / STEP_BYTES) * STEP_BYTES;
}
