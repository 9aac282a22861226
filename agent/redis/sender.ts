// Writes to one Redis server and tracks its state. While the server is failing, only this loop retries, so that writers
// do not each wait for a timeout.

import { Backoff } from "../../proto/base/backoff.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { type SwarmError, isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { Random } from "../../proto/base/random.ts";
import type { RedisSetting } from "../../proto/gen/redis.ts";
import type { RedisRecord, Series } from "../../proto/model/redis/sink.ts";
import { isWriteOnly } from "../../proto/model/redis/worker-url.ts";
import { newId } from "../../proto/model/ids.ts";
import { append } from "./append.ts";
import type { Backlog } from "./backlog.ts";
import { RedisConnection } from "./connection.ts";
import { MINUTE_MS, seriesName } from "./keys.ts";
import { Losses } from "./losses.ts";
import { readRecords } from "./read.ts";
import type { Writers } from "./writers.ts";

/** Batching window. */
const WINDOW_MS = 50;

export interface SenderOptions {
  readonly backlog: Backlog;
  readonly losses: Losses;
  readonly writers: Writers;
  readonly onWritten: (series: Series, records: number) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class Sender {
  readonly connection: RedisConnection;
  /** Raise this when records are queued. */
  readonly work: Notifier = new Notifier();
  readonly #options: SenderOptions;
  readonly #stop: AbortController = new AbortController();
  #state: "connecting" | "ready" | SwarmError = "connecting";
  /** The last logged warning. It is open until the recovery has been logged. */
  #warned = { atMs: -Infinity, isOpen: false };

  constructor(setting: RedisSetting, options: SenderOptions) {
    this.connection = new RedisConnection(setting, options.clock, () => this.work.raise());
    this.#options = options;
  }

  get state(): "connecting" | "ready" | SwarmError {
    return this.#state;
  }

  /** Resolves after `stop`. */
  async run(): Promise<void> {
    const { clock, random } = this.#options;
    const { signal } = this.#stop;
    const backoff = new Backoff({ firstMs: 200, maxMs: 5_000, random });
    for (let waitMs = 0; !signal.aborted;) {
      try {
        await clock.sleep(waitMs, signal);
        await this.#send(signal);
        backoff.reset();
        waitMs = WINDOW_MS;
        await this.work.wait(signal);
      } catch (error) {
        if (error !== signal.reason) this.#failed(error);
        waitMs = backoff.nextMs();
      }
    }
  }

  stop(): void {
    this.#stop.abort();
    this.connection.close();
  }

  async write(series: Series, records: readonly RedisRecord[], signal: AbortSignal): Promise<void> {
    if (isSwarmError(this.#state)) throw this.#state;
    try {
      await this.#append(series, records, signal);
    } catch (error) {
      if (!signal.aborted) this.#failed(error);
      throw error;
    }
  }

  /**
   * Runs every kind of command that nodes use, because a responsive Redis can still be full, be a replica, or deny a
   * command.
   */
  async probe(signal: AbortSignal): Promise<void> {
    const nowMs = this.#options.clock.now();
    const range = { name: "probe", nowMs, sinceMs: nowMs, untilMs: nowMs };
    const writer = { id: newId(this.#options.random), records: 0 };
    await append(this.connection, { name: range.name, records: [{ atMs: nowMs, fields: {} }], writer }, signal);
    const losses = new Losses(this.#options);
    losses.add(range.name, { ...range, records: 0 });
    await losses.send(this.connection, signal);
    if (isWriteOnly(this.connection.setting)) return;
    await Array.fromAsync(readRecords(this.connection, range, signal));
    await losses.count(this.connection, range, signal);
  }

  async #send(signal: AbortSignal): Promise<void> {
    const { backlog, logger, losses } = this.#options;
    do {
      if (this.#state !== "ready") {
        await this.probe(signal);
        if (this.#warned.isOpen) logger.info("Redis is accepting records again");
        this.#warned.isOpen = false;
        this.#state = "ready";
      }
      await losses.send(this.connection, signal);
    } while (await backlog.turn(({ records, series }) => this.#append(series, records, signal)));
    // Reconnect if the connection has closed, so that the state is accurate on an idle node too.
    await this.connection.call(() => Promise.resolve(), signal);
  }

  async #append(series: Series, records: readonly RedisRecord[], signal: AbortSignal): Promise<void> {
    const { onWritten, writers } = this.#options;
    const name = seriesName(series);
    await writers.with(name, records, (writer) => append(this.connection, { name, records, writer }, signal));
    onWritten(series, records.length);
  }

  #failed(error: unknown): void {
    if (!isSwarmError(error)) throw error;
    const atMs = this.#options.clock.monotonicMs();
    // Rate-limited, because a nearly full Redis repeatedly accepts the probe and rejects the next batch.
    if (!this.#warned.isOpen && atMs > this.#warned.atMs + MINUTE_MS && !this.#stop.signal.aborted) {
      this.#options.logger.warn("cannot write to Redis; queueing records until the buffer is full", {
        error: error.message,
      });
      this.#warned = { atMs, isOpen: true };
    }
    this.#state = error;
    this.work.raise();
  }
}
