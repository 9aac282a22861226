// Writes to one Redis for as long as it is the cluster's, and knows how that goes. While it fails only this loop tries it, so that a
// hundred writers do not wait for a hundred timeouts.

import { Backoff } from "../../proto/base/backoff.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { type SwarmError, isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notice } from "../../proto/base/notice.ts";
import type { Random } from "../../proto/base/random.ts";
import type { RedisSetting } from "../../proto/gen/redis.ts";
import type { ArchiveRecord, Series } from "../../proto/model/archive.ts";
import { newId } from "../../proto/model/ids.ts";
import { append } from "./append.ts";
import type { Backlog } from "./backlog.ts";
import { Connection } from "./connection.ts";
import { MINUTE_MS, seriesName } from "./keys.ts";
import { Losses } from "./losses.ts";
import { readRecords } from "./read.ts";
import type { Writers } from "./writers.ts";

/** Records gather for so long. */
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
  readonly connection: Connection;
  /** To be raised when something waits. */
  readonly work: Notice = new Notice();
  readonly #options: SenderOptions;
  readonly #stop: AbortController = new AbortController();
  #state: "connecting" | "ready" | SwarmError = "connecting";
  /** The last warning in the log; open until the log says that it is over. */
  #warned = { atMs: -Infinity, isOpen: false };

  constructor(setting: RedisSetting, options: SenderOptions) {
    this.connection = new Connection(setting, options.clock, () => this.work.raise());
    this.#options = options;
  }

  get state(): "connecting" | "ready" | SwarmError {
    return this.#state;
  }

  /** Settles after `stop`. */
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

  async write(series: Series, records: readonly ArchiveRecord[], signal: AbortSignal): Promise<void> {
    if (isSwarmError(this.#state)) throw this.#state;
    try {
      await this.#append(series, records, signal);
    } catch (error) {
      if (!signal.aborted) this.#failed(error);
      throw error;
    }
  }

  /** Does what nodes do: a Redis that answers may still be full, a replica, or forbid a command. */
  async probe(signal: AbortSignal): Promise<void> {
    const nowMs = this.#options.clock.now();
    const range = { name: "probe", nowMs, sinceMs: nowMs, untilMs: nowMs };
    const writer = { id: newId(this.#options.random), records: 0 };
    await append(this.connection, { name: range.name, records: [{ atMs: nowMs, fields: {} }], writer }, signal);
    await Array.fromAsync(readRecords(this.connection, range, signal));
    const losses = new Losses(this.#options);
    losses.add(range.name, { ...range, records: 0 });
    await losses.send(this.connection, signal);
    await losses.count(this.connection, range, signal);
  }

  async #send(signal: AbortSignal): Promise<void> {
    const { backlog, logger, losses } = this.#options;
    do {
      if (this.#state !== "ready") {
        await this.probe(signal);
        if (this.#warned.isOpen) logger.info("Redis takes records again");
        this.#warned.isOpen = false;
        this.#state = "ready";
      }
      await losses.send(this.connection, signal);
    } while (await backlog.turn(({ records, series }) => this.#append(series, records, signal)));
    // A connection that has ended is made anew, so that the state is true on an idle node too.
    await this.connection.ask(() => Promise.resolve(), signal);
  }

  async #append(series: Series, records: readonly ArchiveRecord[], signal: AbortSignal): Promise<void> {
    const { onWritten, writers } = this.#options;
    const name = seriesName(series);
    await writers.with(name, records, (writer) => append(this.connection, { name, records, writer }, signal));
    onWritten(series, records.length);
  }

  #failed(error: unknown): void {
    if (!isSwarmError(error)) throw error;
    const atMs = this.#options.clock.monotonicMs();
    // One that is nearly full takes the probe and refuses the next batch, again and again.
    if (!this.#warned.isOpen && atMs > this.#warned.atMs + MINUTE_MS && !this.#stop.signal.aborted) {
      this.#options.logger.warn("Redis takes no records; they wait while there is room", { error: error.message });
      this.#warned = { atMs, isOpen: true };
    }
    this.#state = error;
    this.work.raise();
  }
}
