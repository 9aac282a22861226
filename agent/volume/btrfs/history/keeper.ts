// Keeps the history of this node's volumes with a size: takes snapshots each minute, and watches the space that they hold.

import { errorText } from "../../../../proto/base/errors.ts";
import type { LocalVolumes } from "../../local.ts";
import { type VolumeRecord, copyOf } from "../../record.ts";
import { tidyPool } from "../in-place/tidy.ts";
import type { Pool } from "../pool.ts";
import type { SizedVolumes } from "../sized-volumes.ts";
import { SNAPSHOT_EVERY_MS } from "./retention.ts";
import { WATCH_MS_MIN, WRITTEN_BYTES_PER_MS, isShort } from "./room.ts";
import type { HistoryDeps } from "./take.ts";
import { type Thinned, holdsSpace, makeRoom, measure, thinByOne } from "./thin.ts";
import { groupsOf, isSnapshotted, takeTimedSnapshots } from "./timed.ts";

export interface KeeperDeps extends HistoryDeps {
  readonly volumes: LocalVolumes;
  readonly sized: SizedVolumes;
}

const TICK_MS = 2_000;

export class HistoryKeeper {
  readonly #deps: KeeperDeps;
  /** By monotonic time. A pool that is missing here is due, so a new home shows the data that it began with. */
  readonly #dueMs = new WeakMap<Pool, number>();
  /** The names of the volumes that each pool was last snapshotted with. A new group is due. */
  readonly #groups = new WeakMap<Pool, string>();
  readonly #busy = {
    take: new WeakSet<Pool>(),
    thin: new WeakSet<Pool>(),
    tidy: new WeakSet<Pool>(),
    watch: new WeakSet<Pool>(),
  };
  readonly #tidyDueMs = new WeakMap<Pool, number>();
  /** The last error of each pool, which is logged only once. */
  readonly #errors = new WeakMap<Pool, string>();

  constructor(deps: KeeperDeps) {
    this.#deps = deps;
  }

  /** Rejects only when the signal aborts. */
  async run(signal: AbortSignal): Promise<never> {
    for (;;) {
      void this.tick(signal);
      await this.#deps.clock.sleep(TICK_MS, signal);
    }
  }

  /** Starts what is due. One volume's work never waits for another's. */
  async tick(signal: AbortSignal): Promise<void> {
    const { clock, containers, sized, volumes } = this.#deps;
    const attached = volumes.named().flatMap((record) => {
      const pool = sized.attached(volumes.stored(record));
      return pool === undefined ? [] : { pool, record };
    });
    const running = attached.length === 0 ? [] : containers();
    const isOn = attached.length > 0 && sized.deps.keepsHistory?.() !== false;
    const homes = attached.filter(({ record }) => isOn && isHome(record) && isSnapshotted(record, running));
    const work: Promise<void>[] = [];
    for (const group of groupsOf(new Map(homes.map(({ pool, record }) => [record.name, pool])), running)) {
      const pools = [...group.values()];
      const nowMs = clock.monotonicMs();
      const names = [...group.keys()].sort().join();
      const isDue = (pool: Pool): boolean =>
        nowMs >= (this.#dueMs.get(pool) ?? 0) || (group.size > 1 && this.#groups.get(pool) !== names);
      if (!pools.some(isDue) || pools.some((pool) => this.#busy.take.has(pool))) continue;
      for (const pool of pools) {
        this.#dueMs.set(pool, nowMs + SNAPSHOT_EVERY_MS - TICK_MS / 2);
        if (group.size > 1) this.#groups.set(pool, names);
      }
      work.push(this.#alone("take", pools, () => takeTimedSnapshots(this.#deps, group, signal)));
    }
    for (const volume of attached) {
      const { pool } = volume;
      const thin = (): Promise<void> => pool.useAttached((until) => thinByOne(this.#deps, volume, until), signal);
      work.push(this.#alone("thin", [pool], thin));
      void this.#alone("watch", [pool], () => this.#watch(volume, signal));
      if (clock.monotonicMs() < (this.#tidyDueMs.get(pool) ?? 0)) continue;
      this.#tidyDueMs.set(pool, clock.monotonicMs() + SNAPSHOT_EVERY_MS);
      work.push(this.#alone("tidy", [pool], () => tidyPool(sized, volume, signal)));
    }
    await Promise.all(work);
  }

  /** Returns once the volume is safe until the next tick. */
  async #watch(volume: Thinned, signal: AbortSignal): Promise<void> {
    const { pool } = volume;
    while (pool.isAttached) {
      const room = await measure(volume);
      const safeMs = (room.availableBytes - room.reserveBytes) / WRITTEN_BYTES_PER_MS;
      if (safeMs >= TICK_MS || !(await holdsSpace(pool))) return;
      if (isShort(room)) await pool.useAttached((until) => makeRoom(this.#deps, volume, until), signal);
      await this.#deps.clock.sleep(Math.max(WATCH_MS_MIN, safeMs), signal);
    }
  }

  /** Does nothing while the same work still runs on one of the pools. It never rejects. */
  async #alone(
    kind: "take" | "thin" | "tidy" | "watch",
    pools: readonly Pool[],
    work: () => Promise<void>,
  ): Promise<void> {
    const busy = this.#busy[kind];
    if (pools.some((pool) => busy.has(pool))) return;
    for (const pool of pools) busy.add(pool);
    try {
      await work();
    } catch (cause) {
      const error = errorText(cause);
      for (const pool of pools.filter((each) => each.isAttached && this.#errors.get(each) !== error)) {
        this.#errors.set(pool, error);
        this.#deps.logger.warn(`failed to ${kind} the snapshots of a volume`, { path: pool.dir, error });
      }
    } finally {
      for (const pool of pools) busy.delete(pool);
    }
  }
}

function isHome(record: VolumeRecord): boolean {
  return copyOf(record).state === "active";
}
