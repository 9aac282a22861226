// What the autoscaler remembers of one service's load: a short average, and the peak over the scale-down delay.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { AutoscalePolicy } from "../../../proto/gen/route-specs.ts";
import { downDelayMs } from "../../../proto/model/service/autoscale.ts";
import type { Load, Metric, Reading } from "./load.ts";

/** The span of the average, unless the scale-down delay is shorter. */
const AVERAGE_MS = 30_000;
/** Replicas are removed only if the others stay below this share of the target. The gap prevents oscillation. */
const DOWN_SHARE = 0.85;
/** A longer time between two loads means that the leader stalled or its clock jumped. */
const GAP_MAX_MS = 5_000;

export type Level = Pick<Reading, "metric" | "target" | "total">;

export interface Peak {
  readonly atMs: UnixMs;
  /** The replicas that would have carried `level` with room to spare. */
  readonly replicas: number;
  /** Undefined if the policy has no target. */
  readonly level: Level | undefined;
}

export class LoadHistory {
  /** Oldest first. */
  #recent: { readonly atMs: UnixMs; readonly load: Load }[] = [];
  /** Oldest first. Invariant: `replicas` decreases, so the first is the peak and the length is at most max + 1. */
  #peaks: Peak[] = [];
  #startedAtMs: UnixMs;
  #completeSinceMs: UnixMs;
  #servingSinceMs: UnixMs;
  readonly #policy: AutoscalePolicy;

  constructor(policy: AutoscalePolicy, now: UnixMs) {
    this.#policy = policy;
    this.#startedAtMs = now;
    this.#completeSinceMs = now;
    this.#servingSinceMs = now;
  }

  /** Since when nothing has been missing from the samples. */
  get completeSinceMs(): UnixMs {
    return this.#completeSinceMs;
  }

  /** Since when some task has been running. */
  get servingSinceMs(): UnixMs {
    return this.#servingSinceMs;
  }

  get peak(): Peak | undefined {
    return this.#peaks[0];
  }

  /** Undefined if the latest is too old to act on. */
  latest(now: UnixMs): Load | undefined {
    const last = this.#recent.at(-1);
    return last !== undefined && Math.abs(now - last.atMs) <= GAP_MAX_MS ? last.load : undefined;
  }

  add(load: Load, now: UnixMs): void {
    if (this.latest(now) === undefined) {
      this.#recent = [];
      this.#peaks = [];
      this.#startedAtMs = now;
      this.#completeSinceMs = now;
    }
    if (load.missing !== undefined) this.#completeSinceMs = now;
    if (load.servingTasks === 0) this.#servingSinceMs = now;
    this.#recent = [...this.#recent.filter(({ atMs }) => now - atMs < this.#averageMs), { atMs: now, load }];
    const levels = load.readings.map((each) => ({ ...each, total: Math.max(each.certain, this.#mean(each.metric)) }));
    const level = highest(levels);
    const replicas = level === undefined ? 0 : Math.min(this.#policy.max, Math.ceil(tasksFor(level) / DOWN_SHARE));
    const higher = this.#peaks.filter(
      (peak) => peak.replicas > replicas && now - peak.atMs < downDelayMs(this.#policy),
    );
    this.#peaks = [...higher, { atMs: now, replicas, level }];
  }

  /** Empty until the history covers the span of the average. */
  averages(now: UnixMs): readonly Level[] {
    const readings = now - this.#startedAtMs < this.#averageMs ? [] : (this.latest(now)?.readings ?? []);
    return readings.map(({ metric, target }) => ({ metric, target, total: this.#mean(metric) }));
  }

  get #averageMs(): number {
    return Math.min(AVERAGE_MS, downDelayMs(this.#policy));
  }

  #mean(metric: Metric): number {
    const totalOf = ({ readings }: Load): number => readings.find((each) => each.metric === metric)?.total ?? 0;
    return this.#recent.reduce((sum, { load }) => sum + totalOf(load), 0) / this.#recent.length;
  }
}

/** The number of tasks that would be exactly at the target. */
export function tasksFor({ target, total }: Level): number {
  return total / target;
}

/** The level that needs the most tasks. */
export function highest<T extends Level>(levels: readonly T[]): T | undefined {
  return levels.toSorted((a, b) => tasksFor(b) - tasksFor(a))[0];
}
