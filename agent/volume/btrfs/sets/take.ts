// Takes a set: one snapshot of each volume of a group, such that a set with some write also has every write, on any of the
// volumes, that was complete before that one began. Each volume is a file system of its own, so no single step does that.
// Invariant: every volume but the last is unchanged from before the last one's flush until after its snapshot. This is
// checked afterwards, so pausing writers only makes it likely, and nothing depends on knowing them all.

import { isDiskFull } from "../../../../proto/base/disk-full.ts";
import { unavailable } from "../../../../proto/base/errors.ts";
import { runTool } from "../commands.ts";
import { areUnchanged } from "../live.ts";
import type { Pool } from "../pool.ts";
import type { SnapshotSource } from "../sender.ts";
import type { Snapshot } from "../snapshots.ts";
import { type PauseDeps, takePaused } from "./pause.ts";

const ATTEMPTS = 4;
/** After writers had to be paused, this many rounds do not try without. */
const PAUSED_ROUNDS = 10;

const pausedRoundsLeft = new WeakMap<Pool, number>();

export async function takeSet(
  deps: PauseDeps,
  sources: readonly SnapshotSource[],
  signal: AbortSignal,
): Promise<ReadonlyMap<SnapshotSource, Snapshot>> {
  const expectPause = (rounds: number): void => sources.forEach(({ pool }) => pausedRoundsLeft.set(pool, rounds));
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    const set = new Map<SnapshotSource, Snapshot>();
    // A volume that is written now and then could spoil every attempt, so the last one counts all as changed.
    if (attempt < ATTEMPTS) await addUnchanged(set, sources, signal);
    // The busiest volume goes last, so a database with files beside it is never paused.
    const changed = sources.filter((each) => !set.has(each)).sort((a, b) => a.sentBytes - b.sentBytes);
    const roundsLeft = Math.max(...sources.map(({ pool }) => pausedRoundsLeft.get(pool) ?? 0));
    expectPause(Math.max(0, roundsLeft - 1));
    if (changed.length > 1 && roundsLeft > 0) {
      const isTaken = await takePaused(deps, { set, changed }, signal).catch((error: unknown) => {
        if (!isDiskFull(error)) throw error;
        // Taking them one by one makes room.
        expectPause(0);
        return false;
      });
      if (isTaken) return set;
    } else if (await takeInTurn({ set, changed }, signal)) return set;
    else expectPause(PAUSED_ROUNDS);
  }
  const names = sources
    .map(({ name }) => name)
    .sort()
    .join(", ");
  throw unavailable(
    `cannot take snapshots of volumes ${names} at the same time: they change while their containers are paused; stop other processes that write to them`,
  );
}

/** All snapshots exist before the first check, so those that pass showed their volumes together at that time. */
async function addUnchanged(
  set: Map<SnapshotSource, Snapshot>,
  sources: readonly SnapshotSource[],
  signal: AbortSignal,
): Promise<void> {
  const newest = [];
  for (const source of sources) newest.push({ source, snapshot: await source.reusable(signal) });
  for (const { snapshot, source } of newest)
    if (snapshot !== undefined && (await areUnchanged([[source.pool, snapshot.dir]], signal)))
      set.set(source, snapshot);
}

/** Adds the changed volumes to the set. Returns false if it is not consistent. */
async function takeInTurn(
  { changed, set }: { readonly set: Map<SnapshotSource, Snapshot>; readonly changed: readonly SnapshotSource[] },
  signal: AbortSignal,
): Promise<boolean> {
  const last = changed.at(-1);
  if (last === undefined) return true;
  for (const source of changed.slice(0, -1)) set.set(source, await source.take(signal));
  const earlier = [...set].map(([{ pool }, { dir }]) => [pool, dir] as const);
  await runTool(["snapshots", "flush", last.pool.live, ""], signal);
  set.set(last, await last.take(signal));
  return areUnchanged(earlier, signal);
}
