// Where records outlive the node that made them: the cluster's Redis, as managers and agents see it. Without one, nothing is kept and
// nothing is found.

import type { UnixMs } from "../base/clock.ts";
import type { RedisSetting } from "../gen/redis.ts";

export const DAY_MS = 86_400_000;

export type Topic = "events" | "figures" | "capsules" | "logs";

/** Has a stream for each day. */
export interface Series {
  readonly topic: Topic;
  /** What is read on its own: a service's id, a node's. Empty: the topic is not divided. */
  readonly part: string;
}

export interface ArchiveRecord {
  readonly atMs: UnixMs;
  /** Text wherever it can be, so that other programs can read the streams. None is named "at". */
  readonly fields: Readonly<Record<string, string | Uint8Array>>;
}

export interface FoundRecord {
  readonly atMs: UnixMs;
  readonly fields: Readonly<Record<string, Uint8Array>>;
}

/** Both ends belong to it. */
export interface ArchiveRange {
  readonly sinceMs: UnixMs;
  readonly untilMs: UnixMs;
  readonly newestFirst?: boolean;
}

/** Records of that time that never reached Redis. */
export interface Loss {
  readonly records: number;
  readonly sinceMs: UnixMs;
  readonly untilMs: UnixMs;
}

export interface Archive {
  /** The cluster has a Redis, whether it answers or not. */
  readonly isSet: boolean;
  /** Calls when a Redis is set, changed or removed, until the answer is called. */
  onChange(listener: () => void): () => void;
  /** Tries a Redis that is to be set. Throws FailedPrecondition. */
  check(setting: RedisSetting, signal: AbortSignal): Promise<void>;
  /** Never waits and never throws. What does not fit the bounded queue is counted as lost. */
  offer(series: Series, record: ArchiveRecord): void;
  /**
   * For writers that can read their records again. Settles when Redis has them all; throws Unavailable within seconds. A new try that
   * begins with the same records doubles none.
   */
  write(series: Series, records: readonly ArchiveRecord[], signal: AbortSignal): Promise<void>;
  /** Counts records that such a writer no longer has. */
  lost(series: Series, loss: Loss): void;
  /** How many records the nodes say they lost in spells that touch the range. Throws as `read`. */
  lostIn(series: Series, range: ArchiveRange, signal: AbortSignal): Promise<number>;
  /** Page by page, minute by minute; within a minute as they arrived. Throws Unavailable within seconds, with the cause. */
  read(series: Series, range: ArchiveRange, signal: AbortSignal): AsyncIterable<readonly FoundRecord[]>;
}

export const NO_ARCHIVE: Archive = {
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
