// Queues records for Redis. Each topic has its own size limit, and series are sent round-robin. A full topic drops the
// newest records, because the start of an incident is more useful than its middle.

import type { RedisRecord, Series, Topic } from "../../proto/model/redis/sink.ts";
import { recordBytes, runsOf } from "./append.ts";
import { seriesName } from "./keys.ts";

const TOPIC_BYTES_MAX = 4 * 1_048_576;

export interface Batch {
  readonly series: Series;
  readonly records: RedisRecord[];
}

export class Backlog {
  /** Keyed by series name, in sending order. Invariant: no batch is empty. */
  readonly #series = new Map<string, Batch>();
  readonly #sizes = new Map<Topic, { readonly waiting: number; readonly waitingBytes: number }>();

  get all(): readonly Batch[] {
    return [...this.#series.values()];
  }

  sizeOf(topic: Topic): { readonly waiting: number; readonly waitingBytes: number } {
    return this.#sizes.get(topic) ?? { waiting: 0, waitingBytes: 0 };
  }

  /** Returns false if the topic is full. */
  add(series: Series, record: RedisRecord): boolean {
    const { waiting, waitingBytes } = this.sizeOf(series.topic);
    const size = { waiting: waiting + 1, waitingBytes: waitingBytes + recordBytes(record) };
    if (size.waitingBytes > TOPIC_BYTES_MAX) return false;
    this.#sizes.set(series.topic, size);
    const batch = this.#series.get(seriesName(series)) ?? { series, records: [] };
    batch.records.push(record);
    this.#series.set(seriesName(series), batch);
    return true;
  }

  /**
   * Writes one run of the next series, which stays queued if `write` fails. Returns false if the queue is empty. Calls
   * must not overlap.
   */
  async turn(write: (batch: Batch) => Promise<void>): Promise<boolean> {
    const [batch] = this.#series.values();
    const [run] = runsOf(batch?.records ?? []);
    if (batch === undefined || run === undefined) return false;
    const { series } = batch;
    const name = seriesName(series);
    this.#series.delete(name);
    this.#series.set(name, batch);
    await write({ series, records: run.records });
    batch.records.splice(0, run.records.length);
    if (batch.records.length === 0) this.#series.delete(name);
    const { waiting, waitingBytes } = this.sizeOf(series.topic);
    this.#sizes.set(series.topic, { waiting: waiting - run.records.length, waitingBytes: waitingBytes - run.bytes });
    return true;
  }
}
