// An in-memory RecordSink, for tests of code that reads and writes Redis records.

import { SwarmError } from "../../../proto/base/errors.ts";
import type {
  RecordSink,
  RedisRange,
  RedisRecord,
  StoredRedisRecord,
  Loss,
  Series,
} from "../../../proto/model/redis/sink.ts";

/** Small, so that readers cross page boundaries. */
const PAGE_RECORDS = 3;

export class MemorySink implements RecordSink {
  isSet = true;
  /** If true, reads and writes throw. Offered records are still available afterwards. */
  isAway = false;
  readonly records: (Series & StoredRedisRecord)[] = [];
  readonly losses: (Series & Loss)[] = [];
  readonly #listeners = new Set<() => void>();

  set(isSet: boolean): void {
    this.isSet = isSet;
    for (const listener of this.#listeners) listener();
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  check(): Promise<void> {
    return this.#reach();
  }

  offer(series: Series, { atMs, fields }: RedisRecord): void {
    const bytes = Object.entries(fields).map(([name, value]) => [name, Buffer.from(value)] as const);
    if (this.isSet) this.records.push({ ...series, atMs, fields: Object.fromEntries(bytes) });
  }

  async write(series: Series, records: readonly RedisRecord[]): Promise<void> {
    await this.#reach();
    for (const record of records) this.offer(series, record);
  }

  lost(series: Series, loss: Loss): void {
    this.losses.push({ ...series, ...loss });
  }

  async lostIn(series: Series, range: RedisRange): Promise<number> {
    await this.#reach();
    return this.#of(series, this.losses)
      .filter((loss) => loss.sinceMs <= range.untilMs && loss.untilMs >= range.sinceMs)
      .reduce((sum, loss) => sum + loss.records, 0);
  }

  async *read(series: Series, range: RedisRange): AsyncGenerator<readonly StoredRedisRecord[]> {
    await this.#reach();
    const found = this.#of(series, this.records)
      .filter(({ atMs }) => atMs >= range.sinceMs && atMs <= range.untilMs)
      .sort((a, b) => Math.floor(a.atMs / 60_000) - Math.floor(b.atMs / 60_000));
    if (range.newestFirst === true) found.reverse();
    while (found.length > 0) yield found.splice(0, PAGE_RECORDS);
  }

  #of<T extends Series>({ part, topic }: Series, all: readonly T[]): T[] {
    return all.filter((each) => this.isSet && each.topic === topic && each.part === part);
  }

  #reach(): Promise<void> {
    return this.isAway ? Promise.reject(new SwarmError("Unavailable", "Redis does not answer")) : Promise.resolve();
  }
}
