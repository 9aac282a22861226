// Takes the snapshots of a set while the writers of all volumes but the last are paused. One helper process pauses,
// takes the snapshots and resumes, so a daemon that hangs or dies cannot lengthen the pause.

import { VolumeTool } from "../../../../native/index.ts";
import { SwarmError, hasErrno } from "../../../../proto/base/errors.ts";
import { type Writer, writtenVolumes } from "../../rsync/freeze.ts";
import { type Target, withTemporaries } from "../history/take.ts";
import { explainNested } from "../live.ts";
import type { Pool, PoolDeps } from "../pool.ts";
import type { SnapshotSource } from "../sender.ts";
import type { Snapshot } from "../snapshots.ts";
import { allOrNone } from "./barrier.ts";

export interface PauseDeps extends PoolDeps {
  readonly containers: () => readonly Writer[];
}

interface Taking {
  /** It has the unchanged volumes, and gets the others. */
  readonly set: Map<SnapshotSource, Snapshot>;
  readonly changed: readonly SnapshotSource[];
}

/** Less than an exec waits for a paused container. */
export const PAUSE_MS_MAX = 1_500;
/** After a pause, the writers run at least this many times as long. */
const RUNS_PER_PAUSE = 5;

/** On the monotonic clock. */
const nextPauseMs = new WeakMap<Pool, number>();

/** Returns false if a volume has changed in spite of the pause. */
export async function takePaused(deps: PauseDeps, { changed, set }: Taking, parent: AbortSignal): Promise<boolean> {
  const { clock } = deps;
  const pools = changed.map(({ pool }) => pool);
  const waitMs = Math.max(...pools.map((pool) => nextPauseMs.get(pool) ?? -Infinity)) - clock.monotonicMs();
  if (waitMs > 0) await clock.sleep(Math.ceil(waitMs), parent);
  const take = async (targets: readonly Target[], signal: AbortSignal): Promise<void> => {
    const earlier = [...[...set].map(([{ pool }, { dir }]) => ({ pool, dir })), ...targets.slice(0, -1)];
    const steps = [
      ...targets.slice(0, -1).flatMap(({ dir, pool }) => ["take", pool.live, dir]),
      ...targets.slice(-1).flatMap(({ dir, pool }) => ["flush", pool.live, "", "take", pool.live, dir]),
      ...earlier.flatMap(({ dir, pool }) => ["check", pool.live, dir]),
    ];
    // Flushing first keeps the pause short.
    await allOrNone(
      pools.map((pool) => (until: AbortSignal) => pool.sync(until)),
      signal,
    );
    await runPaused(deps, { steps, paused: changed.slice(0, -1) }, signal);
    for (const source of changed)
      for (const { dir, pool } of targets) if (pool === source.pool) set.set(source, await source.add(dir, signal));
  };
  try {
    await withTemporaries({ pools, signal: parent }, take);
    return true;
  } catch (error) {
    if (hasErrno(error, "ESTALE")) return false;
    if (!hasErrno(error, "ETIMEDOUT")) throw explainNested(error, pools);
    const names = changed.map(({ name }) => name).join(", ");
    throw new SwarmError(
      "DeadlineExceeded",
      `snapshots of volumes ${names} would pause their containers for over ${PAUSE_MS_MAX / 1000} s: the disk is too busy`,
      { cause: error },
    );
  }
}

async function runPaused(
  deps: PauseDeps,
  { paused, steps }: { readonly paused: readonly SnapshotSource[]; readonly steps: readonly string[] },
  signal: AbortSignal,
): Promise<void> {
  const { clock, containers } = deps;
  const writers = containers().filter((each) => paused.some(({ name }) => writtenVolumes(each).includes(name)));
  using loans = new DisposableStack();
  const files: string[] = [];
  for (const writer of writers) {
    const freezer = await writer.lendFreezer();
    if (freezer === undefined) continue;
    loans.defer(freezer.release);
    files.push(freezer.file);
  }
  signal.throwIfAborted();
  const startMs = clock.monotonicMs();
  const onOutput = (): void => {
    const nowMs = clock.monotonicMs();
    for (const { pool } of paused)
      nextPauseMs.set(pool, nowMs + RUNS_PER_PAUSE * Math.min(PAUSE_MS_MAX, nowMs - startMs));
    loans.dispose();
  };
  // An abort must not kill it, because that would leave the containers frozen.
  const args = ["paused", String(PAUSE_MS_MAX), ...files, "--", ...steps] as const;
  await new VolumeTool(deps).run(args, new AbortController().signal, [], onOutput);
}
