// A cluster's Redis key names and expiry times. Days are UTC days since 1970.

import type { UnixMs } from "../../proto/base/clock.ts";
import type { RedisSetting } from "../../proto/gen/redis.ts";
import { DAY_MS, type Series } from "../../proto/model/redis/sink.ts";

export const MINUTE_MS = 60_000;

export function seriesName({ part, topic }: Series): string {
  return part === "" ? topic : `${topic}:${part}`;
}

export function clusterKey({ clusterId }: RedisSetting, name: string): string {
  return `tsswarm:v1:${clusterId}:${name}`;
}

export function streamKey(setting: RedisSetting, name: string, day: number): string {
  return clusterKey(setting, `${name}:${new Date(day * DAY_MS).toISOString().slice(0, 10)}`);
}

export function dayOf(atMs: UnixMs): number {
  return Math.floor(atMs / DAY_MS);
}

/** For example "03:12". */
export function minuteOf(atMs: UnixMs): string {
  return new Date(atMs).toISOString().slice(11, 16);
}

export function expiryOf({ retentionMs }: RedisSetting, day: number): UnixMs {
  return (day + 1) * DAY_MS + retentionMs;
}

/** Oldest first. Includes tomorrow, for writers whose clocks are ahead. */
export function retainedDays({ retentionMs }: RedisSetting, nowMs: UnixMs): readonly number[] {
  const first = dayOf(nowMs - retentionMs);
  return Array.from({ length: dayOf(nowMs) + 2 - first }, (_, index) => first + index);
}
