// Watches the free space of a volume that grows by itself, and grows it in time. A growth takes longer than a fast
// writer needs to fill the volume, so such a writer is paused meanwhile: a database survives a pause, but not a failed
// write.

import { errorText, isSwarmError, unlessCode } from "../../../../proto/base/errors.ts";
import { GrowthObstacle } from "../../../../proto/gen/volume-growth.ts";
import type { VolumeRecord } from "../../record.ts";
import { type Writer, whileFrozen, writersOf } from "../../rsync/freeze.ts";
import { WATCH_MS_MIN, WRITTEN_BYTES_PER_MS } from "../history/room.ts";
import { FREEZE_MS_MAX, type HistoryDeps } from "../history/take.ts";
import { holdsSpace } from "../history/thin.ts";
import type { Pool } from "../pool.ts";
import type { SizedVolumes } from "../sized-volumes.ts";
import { LIMIT_WAIT_MS, growOnce, growsByItself, planFor, usageOf } from "./grow.ts";
import { LiveSize } from "./live-size.ts";
import { type Usage, isFullOfHistory, isTight } from "./plan.ts";

export interface WatcherDeps extends HistoryDeps {
  readonly sized: SizedVolumes;
}

const WATCH_MS_MAX = 1_000;
/** Writers are paused if the volume would be full within this time. */
const PAUSE_AHEAD_MS = 5_000;
const PAUSES_MAX = 6;
const RETRY_MS = 5_000;

/** Returns the function to call whenever a volume is opened. Watching ends when the signal aborts. */
export function growthWatchers(deps: WatcherDeps, signal: AbortSignal): (pool: Pool, name: string) => void {
  const watched = new WeakSet<Pool>();
  return (pool, name) => {
    if (watched.has(pool)) return;
    watched.add(pool);
    void new GrowthWatcher(deps, pool, name).run(signal).finally(() => watched.delete(pool));
  };
}

class GrowthWatcher {
  readonly #deps: WatcherDeps;
  readonly #pool: Pool;
  readonly #name: string;
  readonly #live: LiveSize;
  #last: { readonly atMs: number; readonly availableBytes: number } | undefined;
  #isRunningOut = false;
  #limitDueMs: number;

  constructor(deps: WatcherDeps, pool: Pool, name: string) {
    this.#deps = deps;
    this.#pool = pool;
    this.#name = name;
    this.#live = new LiveSize(pool, deps.clock);
    this.#limitDueMs = deps.clock.monotonicMs() + LIMIT_WAIT_MS;
  }

  /** Returns once the volume is gone, or no longer grows by itself. It never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    while (!signal.aborted && this.#record() !== undefined) {
      const restMs = await this.#check(signal).catch((error: unknown) => {
        if (signal.aborted || !this.#pool.isAttached) return 0;
        const obstacle = isSwarmError(error, "ResourceExhausted") ? GrowthObstacle.DISK : GrowthObstacle.ERROR;
        if (this.#pool.growthObstacle !== obstacle)
          logger.warn("failed to grow a volume; retrying", { volume: this.#name, error: errorText(error) });
        this.#pool.growthObstacle = obstacle;
        return RETRY_MS;
      });
      // An abort ends the loop.
      await clock.sleep(restMs, signal).catch(() => undefined);
    }
    this.#pool.growthObstacle = undefined;
  }

  /** Returns how long the volume is safe. */
  async #check(signal: AbortSignal): Promise<number> {
    const pool = this.#pool;
    const usage = await this.#measure();
    if (!isTight(usage)) pool.growthObstacle = undefined;
    else if ((await this.#mayGrow()) && (this.#live.isOutdated(usage) || !(await this.#isLeftToThinning(usage)))) {
      const growth = this.#grow(usage, signal).finally(() => (pool.growth = undefined));
      // Its error is thrown below.
      pool.growth = growth.catch(() => undefined);
      await this.#guard(signal).finally(() => growth);
      return WATCH_MS_MIN;
    }
    const safeMs = pool.growthObstacle === undefined ? usage.availableBytes / 2 / WRITTEN_BYTES_PER_MS : Infinity;
    return Math.min(WATCH_MS_MAX, Math.max(WATCH_MS_MIN, safeMs));
  }

  /** Also true while a higher limit is expected. Otherwise it notes what is in the way. */
  async #mayGrow(): Promise<boolean> {
    const record = this.#record();
    const plan = record && (await planFor(this.#deps.sized, this.#pool, record));
    if (plan?.kind === "grow") return true;
    const obstacle = plan?.kind === "blocked" ? plan.obstacle : undefined;
    if (obstacle === GrowthObstacle.LIMIT && this.#deps.clock.monotonicMs() < this.#limitDueMs) return true;
    this.#pool.growthObstacle = obstacle;
    return false;
  }

  async #isLeftToThinning(usage: Usage): Promise<boolean> {
    return isFullOfHistory(usage, this.#live.bytes) && holdsSpace(this.#pool);
  }

  async #grow(usage: Usage, signal: AbortSignal): Promise<void> {
    const { clock, sized } = this.#deps;
    const pool = this.#pool;
    if (await holdsSpace(pool)) await this.#live.refresh(usage, signal);
    if (await this.#isLeftToThinning(usage)) return;
    do {
      await growOnce(sized, pool, this.#name, signal);
      if (pool.capacityBytes > usage.capacityBytes) {
        this.#limitDueMs = clock.monotonicMs() + LIMIT_WAIT_MS;
        pool.growthObstacle = undefined;
        return;
      }
      await clock.sleep(WATCH_MS_MIN, signal);
    } while (await this.#mayGrow());
  }

  /** Keeps the writers from filling the volume until the growth has ended. */
  async #guard(signal: AbortSignal): Promise<void> {
    const { clock, containers } = this.#deps;
    const isGrowing = (): boolean => this.#pool.growth !== undefined;
    const writers = (): readonly Writer[] => writersOf(containers(), this.#name);
    // The pause of a snapshot may end meanwhile, or a container may start.
    const isHeld = (): boolean => writers().every((writer) => writer.running()?.isPaused() !== false);
    const hold = async (until: AbortSignal): Promise<void> => {
      while (isGrowing() && isHeld()) await clock.sleep(WATCH_MS_MIN, until);
    };
    while (isGrowing() && !this.#isRunningOut) {
      await clock.sleep(WATCH_MS_MIN, signal);
      await this.#measure();
    }
    for (let attempt = 0; isGrowing() && attempt < PAUSES_MAX; attempt++)
      await whileFrozen({ writers, clock, limitMs: FREEZE_MS_MAX }, hold, signal).catch(
        unlessCode("DeadlineExceeded", "OutOfSequence"),
      );
  }

  async #measure(): Promise<Usage> {
    const usage = await usageOf(this.#pool);
    const { availableBytes } = usage;
    const atMs = this.#deps.clock.monotonicMs();
    const last = this.#last ?? { atMs, availableBytes };
    const bytesPerMs = (last.availableBytes - availableBytes) / Math.max(1, atMs - last.atMs);
    this.#isRunningOut = availableBytes <= bytesPerMs * PAUSE_AHEAD_MS;
    this.#last = { atMs, availableBytes };
    return usage;
  }

  #record(): VolumeRecord | undefined {
    try {
      const { record } = this.#deps.sized.deps.copies.find(this.#name);
      return this.#pool.isAttached && growsByItself(record) ? record : undefined;
    } catch (error) {
      if (isSwarmError(error, "NotFound")) return undefined;
      throw error;
    }
  }
}
