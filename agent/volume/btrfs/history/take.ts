// Adds snapshots to the histories of volumes that are written together.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { retry } from "../../../../proto/base/retry.ts";
import { type Writer, whileFrozen, writtenVolumes } from "../../rsync/freeze.ts";
import { snapshotLive } from "../live.ts";
import type { Pool, PoolDeps } from "../pool.ts";
import { type HistoryInfo, addToHistory, listHistory } from "./entries.ts";
import { isShort, roomOf } from "./room.ts";

export interface HistoryDeps extends PoolDeps {
  readonly containers: () => readonly Writer[];
}

/** The pools of homes, by their volumes' names. */
export type Homes = ReadonlyMap<string, Pool>;

export const FREEZE_MS_MAX = 10_000;
const ATTEMPTS = 3;
const RETRY_MS = 100;

/** Skips a volume that has no room, and one that already has the ID. */
export async function takeSnapshots(
  deps: HistoryDeps,
  { homes, id, kind }: Pick<HistoryInfo, "id" | "kind"> & { readonly homes: Homes },
  signal: AbortSignal,
): Promise<void> {
  const { clock } = deps;
  const pools: Pool[] = [];
  for (const pool of homes.values())
    if (!isShort(await roomOf(pool, { isSpare: false })) && !(await listHistory(pool)).some((each) => each.id === id))
      pools.push(pool);
  // A container's volumes must show one instant, or a database and its log would not fit together.
  const writers = (): readonly Writer[] =>
    deps.containers().filter((each) => writtenVolumes(each).filter((name) => homes.has(name)).length > 1);
  const attempt = (): Promise<void> =>
    withTemporaries({ pools, signal }, async (targets, until) => {
      let createdAtMs = 0;
      const take = async (soon: AbortSignal): Promise<void> => {
        await allOf(targets.map(({ dir, pool }) => snapshotLive(pool, dir, soon)));
        // A snapshot has writes up to its end, and a restore to a time must never include later ones.
        createdAtMs = clock.now();
      };
      if (writers().some((each) => each.running() !== undefined)) {
        // Flushing first keeps the pause short.
        await allOf(pools.map((pool) => pool.sync(until)));
        await whileFrozen({ writers, clock, limitMs: FREEZE_MS_MAX }, take, until);
      } else await take(until);
      for (const { dir, pool } of targets) await addToHistory(pool, dir, { id, kind, createdAtMs });
    });
  const retryIf = (error: unknown): boolean => isSwarmError(error, "OutOfSequence");
  if (pools.length > 0) await retry({ clock, signal, attemptsMax: ATTEMPTS, delay: RETRY_MS, retryIf }, attempt);
}

export function newSnapshotId({ random }: Pick<PoolDeps, "random">): string {
  return Buffer.from(random.bytes(6)).toString("hex");
}

export interface Target {
  readonly pool: Pool;
  readonly dir: string;
}

/** Gives `action` a temporary directory in each pool, and a signal that aborts when one of them is detached. */
export function withTemporaries(
  { pools, signal }: { readonly pools: readonly Pool[]; readonly signal: AbortSignal },
  action: (targets: readonly Target[], signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const [pool, ...rest] = pools;
  if (pool === undefined) return action([], signal);
  const inside = (dir: string, until: AbortSignal): Promise<void> =>
    withTemporaries({ pools: rest, signal: until }, (targets, last) => action([{ pool, dir }, ...targets], last));
  return pool.useAttached((until) => pool.withTemporary((dir) => inside(dir, until), until), signal);
}

/** Unlike Promise.all, it leaves no program running when it rejects. */
async function allOf(work: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(work);
  await Promise.all(work);
}
