// Helpers shared by readers and writers of the Redis sink.

import { Backoff } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import { isSwarmError } from "../base/errors.ts";
import { Notice } from "../base/notice.ts";
import type { Random } from "../base/random.ts";
import type { Archive, FoundRecord, Series } from "./archive.ts";

export interface ArchiveWriter {
  readonly archive: Archive;
  readonly clock: Clock;
  readonly random: Random;
}

const RETRY = { firstMs: 250, maxMs: 5_000 } as const;
const decoder = new TextDecoder();

/** Returns "" if the field is missing. */
export function textIn({ fields }: FoundRecord, name: string): string {
  return decoder.decode(fields[name]);
}

/** Returns 0 if the field is not an integer. */
export function numberIn(record: FoundRecord, name: string): number {
  const number = Number(textIn(record, name));
  return Number.isSafeInteger(number) ? number : 0;
}

export async function newestIn(
  archive: Archive,
  series: Series,
  signal: AbortSignal,
): Promise<FoundRecord | undefined> {
  for await (const [record] of archive.read(series, { sinceMs: 0, untilMs: Infinity, newestFirst: true }, signal))
    if (record !== undefined) return record;
  return undefined;
}

/** Waits until the cluster has a Redis, then retries `action` until it succeeds. The sink logs its own errors. */
export async function untilArchived<T>(
  writer: ArchiveWriter,
  action: () => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const backoff = new Backoff({ ...RETRY, random: writer.random });
  for (;;) {
    await untilSet(writer.archive, signal);
    try {
      return await action();
    } catch (error) {
      if (!isSwarmError(error)) throw error;
    }
    await writer.clock.sleep(backoff.nextMs(), signal);
  }
}

async function untilSet(archive: Archive, signal: AbortSignal): Promise<void> {
  const changed = new Notice();
  const stop = archive.onChange(() => changed.raise());
  try {
    while (!archive.isSet) await changed.wait(signal);
  } finally {
    stop();
  }
}
