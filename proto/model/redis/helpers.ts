// Helpers shared by readers and writers of the Redis sink.

import { Backoff } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { isSwarmError } from "../../base/errors.ts";
import { Notifier } from "../../base/notifier.ts";
import type { Random } from "../../base/random.ts";
import { retry } from "../../base/retry.ts";
import type { RecordSink, StoredRedisRecord, Series } from "./sink.ts";

export interface RedisWriter {
  readonly redis: RecordSink;
  readonly clock: Clock;
  readonly random: Random;
}

const RETRY = { firstMs: 250, maxMs: 5_000 } as const;
const decoder = new TextDecoder();

/** Returns "" if the field is missing. */
export function recordText({ fields }: StoredRedisRecord, name: string): string {
  return decoder.decode(fields[name]);
}

/** Returns 0 if the field is not an integer. */
export function recordNumber(record: StoredRedisRecord, name: string): number {
  const number = Number(recordText(record, name));
  return Number.isSafeInteger(number) ? number : 0;
}

export async function newestRecord(
  redis: RecordSink,
  series: Series,
  signal: AbortSignal,
): Promise<StoredRedisRecord | undefined> {
  for await (const [record] of redis.read(series, { sinceMs: 0, untilMs: Infinity, newestFirst: true }, signal))
    if (record !== undefined) return record;
  return undefined;
}

/** Waits until the cluster has a Redis, then retries `action` until it succeeds. The sink logs its own errors. */
export function retryWithRedis<T>(writer: RedisWriter, action: () => Promise<T>, signal: AbortSignal): Promise<T> {
  const delay = new Backoff({ ...RETRY, random: writer.random });
  return retry({ clock: writer.clock, signal, delay, retryIf: isSwarmError }, async () => {
    await waitForRedis(writer.redis, signal);
    return action();
  });
}

async function waitForRedis(redis: RecordSink, signal: AbortSignal): Promise<void> {
  const changed = new Notifier();
  const stop = redis.onChange(() => changed.raise());
  try {
    while (!redis.isSet) await changed.wait(signal);
  } finally {
    stop();
  }
}
