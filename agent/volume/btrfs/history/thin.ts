// Deletes a volume's snapshots: one at a time as they expire or space runs short, and at once before it is full.

import { abortable } from "../../../../proto/base/abort.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { isSpare } from "../../copy-rules.ts";
import { type VolumeRecord, copyOf } from "../../record.ts";
import { type Writer, whileFrozen, writersOf } from "../../rsync/freeze.ts";
import type { Pool } from "../pool.ts";
import { hasDeletedSubvolumes } from "../subvolumes.ts";
import { type HistoryEntry, listHistory } from "./entries.ts";
import { allowedCount, expiredOf, surplusOf } from "./retention.ts";
import { type Room, isShort, roomOf } from "./room.ts";
import { dropAfterFailover } from "./superseded.ts";
import { FREEZE_MS_MAX, type HistoryDeps } from "./take.ts";

export interface Thinned {
  readonly pool: Pool;
  readonly record: VolumeRecord;
}

const FREED_POLL_MS = 20;
/** A snapshot that a program still has open is not freed. */
const FREED_MS_MAX = 8_000;

/** The pools in which `thinByOne` has deleted a snapshot whose space has yet to return. */
const freeing = new WeakSet<Pool>();

/** Deleting many snapshots together stalls a busy file system, so this deletes at most one. */
export async function thinByOne(deps: HistoryDeps, { pool, record }: Thinned, signal: AbortSignal): Promise<void> {
  // A snapshot may have been under way while the copy was retired.
  await dropAfterFailover(pool, record, signal);
  await grown(pool, signal);
  const moment = { nowMs: deps.clock.now(), isCurrent: copyOf(record).state !== "retired" };
  const count = allowedCount(await measure({ pool, record }));
  const choose = (entries: readonly HistoryEntry[]): readonly HistoryEntry[] =>
    [...expiredOf(entries, moment), ...surplusOf(entries, { ...moment, count })].slice(0, 1);
  // The next measurement must see the space of this one, or it would delete more than needed.
  try {
    if (await remove(pool, (entries) => noted(pool, choose(entries)), signal)) await freed(deps, pool, signal);
  } finally {
    freeing.delete(pool);
  }
}

/** Whether deleting snapshots, or waiting for deleted ones, could give the volume space. */
export async function holdsSpace(pool: Pool): Promise<boolean> {
  return thinnable(await listHistory(pool)).length > 0 || freeing.has(pool);
}

function noted(pool: Pool, chosen: readonly HistoryEntry[]): readonly HistoryEntry[] {
  if (chosen.length > 0) freeing.add(pool);
  return chosen;
}

/**
 * Halves the history until the volume has its reserve again. Space returns only in the background, so the writers are
 * paused meanwhile: a database survives a pause, but not a failed write.
 */
export async function makeRoom(deps: HistoryDeps, volume: Thinned, signal: AbortSignal): Promise<void> {
  const { clock, containers } = deps;
  const { pool, record } = volume;
  const half = (entries: readonly HistoryEntry[]): readonly HistoryEntry[] =>
    surplusOf(entries, { nowMs: clock.now(), count: Math.floor(thinnable(entries).length / 2) });
  const thin = async (until: AbortSignal): Promise<void> => {
    // The writers' own deletions, or those of `thinByOne`, may be enough.
    await pool.editing.run(() => freed(deps, pool, until), until);
    const isStillShort = async (): Promise<boolean> => {
      await grown(pool, until);
      return isShort(await measure(volume));
    };
    while ((await isStillShort()) && (await remove(pool, half, until))) await freed(deps, pool, until);
  };
  const writers = (): readonly Writer[] => writersOf(containers(), record.name);
  await whileFrozen({ writers, clock, limitMs: FREEZE_MS_MAX }, thin, signal).catch((error: unknown) => {
    if (!isSwarmError(error, "DeadlineExceeded", "OutOfSequence")) throw error;
    return thin(signal);
  });
}

export function measure({ pool, record }: Thinned): Promise<Room> {
  return roomOf(pool, { isSpare: isSpare(record) });
}

/** A growth that is under way may save the snapshots. It waits for the volume's lock, whose holder may abort this. */
async function grown({ growth }: Pool, signal: AbortSignal): Promise<void> {
  if (growth !== undefined) await abortable(growth, signal);
}

function thinnable(entries: readonly HistoryEntry[]): readonly HistoryEntry[] {
  return entries.filter(({ kind }) => kind !== "replaced");
}

/** Returns false if there was nothing to delete. */
function remove(
  pool: Pool,
  choose: (entries: readonly HistoryEntry[]) => readonly HistoryEntry[],
  signal: AbortSignal,
): Promise<boolean> {
  return pool.editing.run(async () => {
    const chosen = choose(await listHistory(pool));
    for (const { dir } of chosen) await pool.delete(dir);
    return chosen.length > 0;
  }, signal);
}

/** Waits briefly for the space of deleted subvolumes. */
export async function freed({ clock }: Pick<HistoryDeps, "clock">, pool: Pool, signal: AbortSignal): Promise<void> {
  const untilMs = clock.monotonicMs() + FREED_MS_MAX;
  await pool.sync(signal);
  while (clock.monotonicMs() < untilMs && (await hasDeletedSubvolumes(pool.root, signal)))
    await clock.sleep(FREED_POLL_MS, signal);
  await pool.sync(signal);
}
