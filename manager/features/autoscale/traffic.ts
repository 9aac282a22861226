// The latest request counts from the routers, by service. They exist only in the leader's memory.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { RouterReport } from "../../../proto/gen/routes.ts";

/** Rates are averages over at least this long, which is two regular reports. */
const WINDOW_MS = 1_800;
/** A router also reports when its state changes, so an interval can be too short to give a rate. */
const SPAN_MIN_MS = 1_000;
const INTERVALS_MAX = 64;
/** A router that has measured nothing for this long is silent. */
const FRESH_MS = 3_500;

interface Interval {
  readonly ms: number;
  /** By service ID. */
  readonly requests: ReadonlyMap<string, number>;
}

interface Router {
  /** Newest first. */
  readonly intervals: readonly Interval[];
  readonly measuredAtMs: UnixMs;
}

export interface Rate {
  readonly perSecond: number;
  /** The standard deviation of `perSecond` if requests arrive at random. */
  readonly deviation: number;
}

export class Traffic {
  /** By node ID. */
  readonly #routers = new Map<string, Router>();
  /** By service ID, when it last had a new, open or held request. */
  readonly #activeAtMs = new Map<string, UnixMs>();
  /** By service ID, when a router last held a request for it. */
  readonly #heldAtMs = new Map<string, UnixMs>();

  /** Ignores services that are not in `serviceIds`. */
  add(
    nodeId: string,
    report: RouterReport,
    at: { readonly now: UnixMs; readonly serviceIds: ReadonlySet<string> },
  ): void {
    const { now, serviceIds } = at;
    const requests = new Map<string, number>();
    for (const { open, requests: count, serviceId } of report.traffic) {
      if (!serviceIds.has(serviceId) || count + open === 0) continue;
      requests.set(serviceId, (requests.get(serviceId) ?? 0) + count);
      this.#activeAtMs.set(serviceId, now);
    }
    for (const id of report.waitingServiceIds) {
      if (!serviceIds.has(id)) continue;
      this.#activeAtMs.set(id, now);
      this.#heldAtMs.set(id, now);
    }
    if (report.intervalMs === 0) return;
    const earlier = this.#fresh(nodeId, now)?.intervals ?? [];
    const intervals = withinWindow([{ ms: report.intervalMs, requests }, ...earlier]);
    this.#routers.set(nodeId, { intervals, measuredAtMs: now });
  }

  isSilent(nodeId: string, now: UnixMs): boolean {
    return this.#fresh(nodeId, now) === undefined;
  }

  /** The total over the routers that are not silent. */
  rateOf(serviceId: string, now: UnixMs): Rate {
    let [perSecond, variance] = [0, 0];
    for (const { intervals, measuredAtMs } of this.#routers.values()) {
      if (!isRecent(measuredAtMs, now)) continue;
      const count = intervals.reduce((sum, { requests }) => sum + (requests.get(serviceId) ?? 0), 0);
      const seconds = Math.max(SPAN_MIN_MS, spanMs(intervals)) / 1_000;
      perSecond += count / seconds;
      variance += count / seconds ** 2;
    }
    return { perSecond, deviation: Math.sqrt(variance) };
  }

  activeAtMs(serviceId: string): UnixMs | undefined {
    return this.#activeAtMs.get(serviceId);
  }

  /** Whether a router has just reported a request that waits for a task. */
  isHeld(serviceId: string, now: UnixMs): boolean {
    const atMs = this.#heldAtMs.get(serviceId);
    return atMs !== undefined && isRecent(atMs, now);
  }

  /** Drops silent routers, and services that are not in `serviceIds`. */
  prune(serviceIds: ReadonlySet<string>, now: UnixMs): void {
    for (const nodeId of this.#routers.keys()) if (this.isSilent(nodeId, now)) this.#routers.delete(nodeId);
    for (const times of [this.#activeAtMs, this.#heldAtMs])
      for (const id of times.keys()) if (!serviceIds.has(id)) times.delete(id);
  }

  #fresh(nodeId: string, now: UnixMs): Router | undefined {
    const router = this.#routers.get(nodeId);
    return router !== undefined && isRecent(router.measuredAtMs, now) ? router : undefined;
  }
}

/** Compares in both directions, because the clock may have been set back. */
function isRecent(atMs: UnixMs, now: UnixMs): boolean {
  return Math.abs(now - atMs) <= FRESH_MS;
}

function spanMs(intervals: readonly Interval[]): number {
  return intervals.reduce((sum, { ms }) => sum + ms, 0);
}

function withinWindow(intervals: readonly Interval[]): readonly Interval[] {
  let totalMs = 0;
  const last = intervals.findIndex(({ ms }) => (totalMs += ms) >= WINDOW_MS);
  return intervals.slice(0, last < 0 ? INTERVALS_MAX : Math.min(INTERVALS_MAX, last + 1));
}
