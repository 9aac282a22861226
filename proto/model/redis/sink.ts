// The interface to the cluster's Redis, where records outlive the node that wrote them. Without a Redis, writes are
// dropped and reads return nothing.

import type { UnixMs } from "../../base/clock.ts";
import type { RedisSetting } from "../../gen/redis.ts";

export const DAY_MS = 86_400_000;

export type Topic = "events" | "figures" | "capsules" | "logs";

/** A series is stored as one Redis stream per day. */
export interface Series {
  readonly topic: Topic;
  /** The partition, such as a service or node ID. Empty if the topic is not partitioned. */
  readonly part: string;
}

export interface RedisRecord {
  readonly atMs: UnixMs;
  /** Use text where possible, so that other programs can read the streams. The name "at" is reserved. */
  readonly fields: Readonly<Record<string, string | Uint8Array>>;
}

export interface StoredRedisRecord {
  readonly atMs: UnixMs;
  readonly fields: Readonly<Record<string, Uint8Array>>;
}

/** Both ends are inclusive. */
export interface RedisRange {
  readonly sinceMs: UnixMs;
  readonly untilMs: UnixMs;
  readonly newestFirst?: boolean;
}

/** Records from this period that never reached Redis. */
export interface Loss {
  readonly records: number;
  readonly sinceMs: UnixMs;
  readonly untilMs: UnixMs;
}

export interface RecordSink {
  /** A Redis is configured, though it may be unreachable. */
  readonly isSet: boolean;
  /** This node has the workers' user, with which reads fail. */
  readonly isWriteOnly?: boolean;
  /** Calls `listener` when the Redis setting changes. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
  /** Tests a setting before it is stored. Throws FailedPrecondition. */
  check(setting: RedisSetting, signal: AbortSignal): Promise<void>;
  /** Queues a record without waiting or throwing. If the queue is full, the record is counted as lost. */
  offer(series: Series, record: RedisRecord): void;
  /**
   * For writers that can replay their records. Resolves once Redis has them all, or throws Unavailable within seconds.
   * A retry that starts with the same records creates no duplicates.
   */
  write(series: Series, records: readonly RedisRecord[], signal: AbortSignal): Promise<void>;
  /** Counts records that such a writer can no longer replay. */
  lost(series: Series, loss: Loss): void;
  /** The number of records that nodes reported lost in periods overlapping the range. Throws like `read`. */
  lostIn(series: Series, range: RedisRange, signal: AbortSignal): Promise<number>;
  /**
   * Yields pages ordered by minute, and by arrival within a minute. Throws Unavailable, with the cause, within seconds.
   */
  read(series: Series, range: RedisRange, signal: AbortSignal): AsyncIterable<readonly StoredRedisRecord[]>;
}

export const NO_REDIS: RecordSink = {
  isSet: false,
  onChange: () => () => undefined,
  check: () => Promise.resolve(),
  offer: () => undefined,
  write: () => Promise.resolve(),
  lost: () => undefined,
  lostIn: () => Promise.resolve(0),
  read: async function* () {
    yield* await Promise.resolve([]);
  },
};
