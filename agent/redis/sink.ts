// The daemon's Redis sink. It follows the cluster's Redis setting, which is never stored on disk, and counts written
// and lost records. Records still queued when the setting changes go to the new Redis.

import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../proto/base/clock.ts";
import { isSwarmError, preconditionError, unavailable } from "../../proto/base/errors.ts";
import type { Random } from "../../proto/base/random.ts";
import type { RedisSetting, RedisStatus } from "../../proto/gen/redis.ts";
import type {
  RecordSink,
  RedisRange,
  RedisRecord,
  StoredRedisRecord,
  Loss,
  Series,
} from "../../proto/model/redis/sink.ts";
import { isWriteOnly, workerSetting } from "../../proto/model/redis/worker-url.ts";
import type { MetricFamily } from "../../proto/model/monitoring/metrics.ts";
import { Backlog } from "./backlog.ts";
import { checkWriteOnly } from "./check-write-only.ts";
import { MINUTE_MS, seriesName } from "./keys.ts";
import { Losses, type LossPeriod } from "./losses.ts";
import { redisMetrics } from "./metrics.ts";
import { readRecords } from "./read.ts";
import { Sender, type SenderOptions } from "./sender.ts";
import { type StateFile, loadState, saveState } from "./state-file.ts";
import { Writers } from "./writers.ts";

/** How long a stopping daemon waits for a working Redis to accept queued records. */
const CLOSE_MS = 500;
const POLL_MS = 10;
const TOPICS = ["events", "figures", "capsules", "logs"] as const;
const ADDRESS_UNKNOWN = "this node has not received the Redis address from a manager since its daemon started";

export interface RedisSinkOptions extends StateFile {
  readonly clock: Clock;
  readonly random: Random;
}

export class RedisSink implements RecordSink {
  readonly #options: RedisSinkOptions;
  readonly #listeners = new Set<() => void>();
  readonly #written = { events: 0, figures: 0, capsules: 0, logs: 0 };
  readonly #lost = { ...this.#written };
  /** When each topic last lost a record. */
  readonly #lostMs = new Map<string, number>();
  /** Set while the cluster has a Redis. */
  #deps: SenderOptions | undefined;
  /** Set once this node also knows its address. */
  #sender: Sender | undefined;

  private constructor(options: RedisSinkOptions) {
    this.#options = options;
  }

  static open(options: RedisSinkOptions): RedisSink {
    const redis = new RedisSink(options);
    const spells = loadState(options);
    if (spells !== undefined) redis.#deps = redis.#senderOptions(spells);
    return redis;
  }

  get isSet(): boolean {
    return this.#deps !== undefined;
  }

  get isWriteOnly(): boolean {
    return this.#sender !== undefined && isWriteOnly(this.#sender.connection.setting);
  }

  /** Applies the setting received from the managers. Undefined means that the cluster has no Redis. */
  use(setting: RedisSetting | undefined): void {
    if (setting === undefined ? !this.isSet : isDeepStrictEqual(setting, this.#sender?.connection.setting)) return;
    this.#sender?.stop();
    if (setting === undefined) {
      this.#loseBacklog();
      this.#deps = undefined;
      this.#sender = undefined;
    } else {
      this.#deps ??= this.#senderOptions();
      this.#sender = new Sender(setting, this.#deps);
      void this.#sender.run();
    }
    saveState(this.#options, this.#deps?.losses.unsent);
    for (const listener of this.#listeners) listener();
  }

  /** Records that are still queued are lost. The next daemon reports the loss to readers. */
  async close(): Promise<void> {
    const { clock } = this.#options;
    const deps = this.#deps;
    if (deps === undefined) return;
    const endMs = clock.monotonicMs() + CLOSE_MS;
    while (this.#sender?.state === "ready" && deps.backlog.all.length > 0 && clock.monotonicMs() < endMs)
      await clock.sleep(POLL_MS, new AbortController().signal);
    this.#sender?.stop();
    this.#loseBacklog();
    this.#deps = { ...deps, backlog: new Backlog() };
    saveState(this.#options, deps.losses.unsent);
  }

  status(): RedisStatus | undefined {
    if (this.#deps === undefined) return undefined;
    const { backlog } = this.#deps;
    const topics = TOPICS.map((topic) => ({
      topic,
      ...backlog.sizeOf(topic),
      written: this.#written[topic],
      lost: this.#lost[topic],
    }));
    if (this.#sender === undefined)
      return { address: "", retentionMs: 0, state: "connecting", error: ADDRESS_UNKNOWN, topics, hasWorkerUrl: false };
    const { connection, state } = this.#sender;
    const { address, retentionMs, workerUrl } = connection.setting;
    const how = isSwarmError(state) ? { state: "failing", error: state.message } : { state, error: "" };
    return { address, retentionMs, ...how, topics, hasWorkerUrl: workerUrl !== undefined };
  }

  metrics(): readonly MetricFamily[] {
    return redisMetrics(this.status());
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async check(setting: RedisSetting, signal: AbortSignal): Promise<void> {
    await this.#checkUser(setting, signal);
    if (setting.workerUrl !== undefined) await this.#checkUser(workerSetting(setting), signal);
  }

  async #checkUser(setting: RedisSetting, signal: AbortSignal): Promise<void> {
    const sender = new Sender(setting, this.#senderOptions());
    const prefix = isWriteOnly(setting) ? "workers cannot use" : "cannot use";
    try {
      await sender.probe(signal);
      if (isWriteOnly(setting)) await checkWriteOnly(sender.connection, signal);
    } catch (error) {
      signal.throwIfAborted();
      throw isSwarmError(error) ? preconditionError(`${prefix} ${error.message}`) : error;
    } finally {
      sender.stop();
    }
  }

  offer(series: Series, record: RedisRecord): void {
    if (this.#deps?.backlog.add(series, record) === true) this.#sender?.work.raise();
    else this.lost(series, lossOf(record));
  }

  async write(series: Series, records: readonly RedisRecord[], signal: AbortSignal): Promise<void> {
    if (this.isSet) await this.#requireSender().write(series, records, signal);
  }

  lost(series: Series, loss: Loss): void {
    if (this.#deps === undefined || loss.records === 0) return;
    this.#lost[series.topic] += loss.records;
    this.#deps.losses.add(seriesName(series), loss);
    const { clock, logger } = this.#options;
    if (clock.monotonicMs() > (this.#lostMs.get(series.topic) ?? -Infinity) + 5 * MINUTE_MS)
      logger.warn("dropping records for Redis; see `tsswarm info` for counts", { topic: series.topic });
    this.#lostMs.set(series.topic, clock.monotonicMs());
    this.#sender?.work.raise();
  }

  async lostIn(series: Series, range: RedisRange, signal: AbortSignal): Promise<number> {
    const wanted = { ...range, name: seriesName(series) };
    return (await this.#deps?.losses.count(this.#requireSender().connection, wanted, signal)) ?? 0;
  }

  async *read(series: Series, range: RedisRange, signal: AbortSignal): AsyncGenerator<readonly StoredRedisRecord[]> {
    const wanted = { ...range, name: seriesName(series), nowMs: this.#options.clock.now() };
    if (this.isSet) yield* readRecords(this.#requireSender().connection, wanted, signal);
  }

  #requireSender(): Sender {
    if (this.#sender === undefined) throw unavailable(ADDRESS_UNKNOWN);
    return this.#sender;
  }

  #loseBacklog(): void {
    for (const { records, series } of this.#deps?.backlog.all ?? [])
      for (const record of records) this.lost(series, lossOf(record));
  }

  #senderOptions(spells?: readonly LossPeriod[]): SenderOptions {
    return {
      ...this.#options,
      backlog: new Backlog(),
      losses: new Losses(this.#options, spells),
      writers: new Writers(this.#options.random),
      onWritten: ({ topic }, records) => (this.#written[topic] += records),
    };
  }
}

function lossOf({ atMs }: RedisRecord): Loss {
  return { records: 1, sinceMs: atMs, untilMs: atMs };
}
