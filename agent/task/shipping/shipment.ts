// Ships one task's log to Redis. The shim's log files are the buffer, so only one chunk is in memory and the container
// never blocks. Lines that are rotated away before being sent are counted as lost.

import { join } from "node:path";
import { LogReader, type NumberedLine } from "../../../native/index.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { type RedisWriter, newestRecord, retryWithRedis } from "../../../proto/model/redis/helpers.ts";
import {
  lineFromRecord,
  hourOf,
  lineRecord,
  lineSeries,
  listingRecord,
  listingSeries,
} from "../../../proto/model/redis/logs.ts";
import { LOG_FILE } from "../../container/files.ts";
import { LogGrowth } from "../../container/logs/growth.ts";
import { type Cursor, readCursor, writeCursor } from "./cursor.ts";

export interface ShipmentDeps extends RedisWriter {
  readonly logger: Logger;
  /** Limits concurrent writes across the node's tasks. */
  readonly turns: Semaphore;
}

const BATCH_LINES = 500;
/** Each write is followed by a pause proportional to its size, so that noisy tasks cannot monopolize the daemon. */
const LINES_PER_MS = 10;
const BYTES_PER_MS = 4_096;
/** The delay before the files are read again, which lets lines accumulate. */
const GATHER_MS = 200;

export class Shipment {
  readonly #deps: ShipmentDeps;
  #dir: string;
  #cursor: Cursor;
  /** The hour in which the task was last added to its service's listing. */
  #listedHour: number | undefined;
  readonly #growth = new LogGrowth();
  /** Held while the directory is in use, so that `moveTo` cannot change it. */
  readonly #dirLock = new Semaphore(1);

  constructor(deps: ShipmentDeps, dir: string, cursor: Cursor) {
    this.#deps = deps;
    this.#dir = dir;
    this.#cursor = cursor;
  }

  get cursor(): Cursor {
    return this.#cursor;
  }

  /** Signals that the container has stopped writing. */
  end(): void {
    this.#growth.end();
  }

  /** Continues in a directory that has hard links to the same files. */
  moveTo(dir: string, signal: AbortSignal): Promise<void> {
    return this.#dirLock.run(() => writeCursor((this.#dir = dir), this.#cursor), signal);
  }

  /** Counts the lines between the cursor and the given line as lost. */
  loseUntil({ atMs, number }: { readonly number: number; readonly atMs: number }): void {
    const { line, task } = this.#cursor;
    const sinceMs = Math.min(this.#cursor.atMs, atMs);
    const records = number - line - 1;
    if (records > 0) this.#deps.redis.lost(listingSeries(task.serviceName), { records, sinceMs, untilMs: atMs });
    this.#cursor = { ...this.#cursor, line: number - 1 };
  }

  /** Resolves when the task has ended and its last line is in Redis. */
  async run(signal: AbortSignal): Promise<void> {
    this.#cursor = (await this.#dirLock.run(() => readCursor(this.#dir), signal)) ?? this.#cursor;
    if (this.#cursor.isDone) return;
    await this.#save(signal);
    await retryWithRedis(this.#deps, () => this.#catchUp(signal), signal);
    const path = (): string => join(this.#dir, LOG_FILE);
    const reader = new LogReader({ follow: true, tail: undefined, sinceMs: 0, stdout: true, stderr: true }, path);
    try {
      await this.#dirLock.run(() => reader.beginNear(this.#cursor.line + 1), signal);
      const drain = (): Promise<void> => this.#drain(reader, signal);
      while (await this.#growth.round(this.#dir, drain, signal)) await this.#deps.clock.sleep(GATHER_MS, signal);
    } finally {
      await reader.close();
    }
    const { atMs, line } = this.#cursor;
    // List the task again, in case Redis was emptied within the hour.
    if (line > 0) await retryWithRedis(this.#deps, () => this.#list(atMs, signal), signal);
    this.#cursor = { ...this.#cursor, isDone: true };
    await this.#save(signal);
  }

  /** An earlier daemon may have sent more lines than its cursor recorded. Readers skip lines that are sent again. */
  async #catchUp(signal: AbortSignal): Promise<void> {
    if (this.#deps.redis.isWriteOnly === true) return;
    const last = await newestRecord(this.#deps.redis, lineSeries(this.#cursor.task.id), signal);
    if (last === undefined) return;
    const line = lineFromRecord(last).number;
    if (line > this.#cursor.line) this.#cursor = { ...this.#cursor, line, atMs: last.atMs };
  }

  /** Sends everything written so far. */
  async #drain(reader: LogReader, signal: AbortSignal): Promise<void> {
    for (;;) {
      const records = await this.#dirLock.run(() => reader.next(), signal);
      if (records === undefined) break;
      const lines = records.filter((each) => each.kind === "line").filter(({ number }) => number > this.#cursor.line);
      if (lines.length === 0) continue;
      while (lines.length > 0) await this.#send(lines.splice(0, BATCH_LINES), signal);
      await this.#save(signal);
    }
  }

  async #send(lines: readonly NumberedLine[], signal: AbortSignal): Promise<void> {
    const { redis, clock, turns } = this.#deps;
    // Records are ordered by time, so their timestamps must not decrease even if the clock does.
    let atMs = this.#cursor.line === 0 ? 0 : this.#cursor.atMs;
    const records = lines.map((line) => lineRecord(line, (atMs = Math.max(atMs, Math.floor(line.atUs / 1_000)))));
    const bytes = lines.reduce((sum, { data }) => sum + data.length, 0);
    const restMs = Math.floor(Math.max(lines.length / LINES_PER_MS, bytes / BYTES_PER_MS));
    this.loseUntil({ number: lines[0]?.number ?? 0, atMs });
    const turn = async (): Promise<void> => {
      for (const record of records) if (hourOf(record.atMs) !== this.#listedHour) await this.#list(record.atMs, signal);
      await redis.write(lineSeries(this.#cursor.task.id), records, signal).catch((error: unknown) => {
        // Redis may come back empty.
        this.#listedHour = undefined;
        throw error;
      });
      this.#cursor = { ...this.#cursor, line: lines.at(-1)?.number ?? 0, atMs };
      if (restMs > 0) await clock.sleep(restMs, signal);
    };
    await retryWithRedis(this.#deps, () => turns.run(turn, signal), signal);
  }

  async #list(atMs: number, signal: AbortSignal): Promise<void> {
    const { task } = this.#cursor;
    await this.#deps.redis.write(listingSeries(task.serviceName), [listingRecord(task, atMs)], signal);
    this.#listedHour = hourOf(atMs);
  }

  /** A full disk must not stop shipping. */
  async #save(signal: AbortSignal): Promise<void> {
    try {
      await this.#dirLock.run(() => writeCursor(this.#dir, this.#cursor), signal);
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.logger.debug("failed to save the log shipping cursor", { error: errorText(error) });
    }
  }
}
