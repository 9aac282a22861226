// One task's log on its way to the Archive. The shim's files are the buffer: one chunk of them is in memory, and the container never
// waits. What rotation takes before it was sent is counted as lost.

import { join } from "node:path";
import { LogReader, type NumberedLine, tryWatch } from "../../../native/index.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notice } from "../../../proto/base/notice.ts";
import { Slots } from "../../../proto/base/slots.ts";
import { type ArchiveWriter, newestIn, untilArchived } from "../../../proto/model/archive-use.ts";
import {
  archivedLine,
  hourOf,
  lineRecord,
  lineSeries,
  listingRecord,
  listingSeries,
} from "../../../proto/model/archived-logs.ts";
import { LOG_FILE } from "../../container/files.ts";
import { type Cursor, readCursor, writeCursor } from "./cursor.ts";

export interface ShipmentParts extends ArchiveWriter {
  readonly logger: Logger;
  /** Shared by the node's tasks, which so take turns. */
  readonly turns: Slots;
}

const BATCH_LINES = 500;
/** A turn ends with a rest by what was sent, which leaves the daemon its time whatever tasks say. */
const LINES_PER_MS = 10;
const BYTES_PER_MS = 4_096;
/** Lines gather this long before the files are read again. */
const GATHER_MS = 200;

export class Shipment {
  readonly #parts: ShipmentParts;
  #dir: string;
  #cursor: Cursor;
  #isEnded = false;
  /** The hour in which the task was listed last. */
  #listedHour: number | undefined;
  readonly #more = new Notice();
  /** Held while the folder is used, so that it does not change meanwhile. */
  readonly #folder = new Slots(1);

  constructor(parts: ShipmentParts, dir: string, cursor: Cursor) {
    this.#parts = parts;
    this.#dir = dir;
    this.#cursor = cursor;
  }

  get cursor(): Cursor {
    return this.#cursor;
  }

  /** The container writes no more. */
  end(): void {
    this.#isEnded = true;
    this.#more.raise();
  }

  /** Goes on in a folder that has links to the same files. */
  moveTo(dir: string, signal: AbortSignal): Promise<void> {
    return this.#folder.run(() => writeCursor((this.#dir = dir), this.#cursor), signal);
  }

  /** Counts the lines after the cursor and before this one as lost. */
  loseUntil({ atMs, number }: { readonly number: number; readonly atMs: number }): void {
    const { line, task } = this.#cursor;
    const sinceMs = Math.min(this.#cursor.atMs, atMs);
    const records = number - line - 1;
    if (records > 0) this.#parts.archive.lost(listingSeries(task.serviceName), { records, sinceMs, untilMs: atMs });
    this.#cursor = { ...this.#cursor, line: number - 1 };
  }

  /** Settles when the task has ended and Redis has its last line. */
  async run(signal: AbortSignal): Promise<void> {
    this.#cursor = (await this.#folder.run(() => readCursor(this.#dir), signal)) ?? this.#cursor;
    if (this.#cursor.isDone) return;
    await this.#save(signal);
    await untilArchived(this.#parts, () => this.#catchUp(signal), signal);
    const path = (): string => join(this.#dir, LOG_FILE);
    const reader = new LogReader({ follow: true, tail: undefined, sinceMs: 0, stdout: true, stderr: true }, path);
    try {
      await this.#folder.run(() => reader.beginNear(this.#cursor.line + 1), signal);
      while (await this.#round(reader, signal)) await this.#parts.clock.sleep(GATHER_MS, signal);
    } finally {
      await reader.close();
    }
    const { atMs, line } = this.#cursor;
    // Once more, for a Redis that was emptied within the hour.
    if (line > 0) await untilArchived(this.#parts, () => this.#list(atMs, signal), signal);
    this.#cursor = { ...this.#cursor, isDone: true };
    await this.#save(signal);
  }

  /** An earlier daemon may have sent more than it wrote down. */
  async #catchUp(signal: AbortSignal): Promise<void> {
    const last = await newestIn(this.#parts.archive, lineSeries(this.#cursor.task.id), signal);
    if (last === undefined) return;
    const line = archivedLine(last).number;
    if (line > this.#cursor.line) this.#cursor = { ...this.#cursor, line, atMs: last.atMs };
  }

  /** Sends all that is written and waits for more. False: there will be none. */
  async #round(reader: LogReader, signal: AbortSignal): Promise<boolean> {
    const isLast = this.#isEnded;
    // One change is heard, of the thousands that a task may make in a second.
    const watcher = tryWatch(this.#dir, () => {
      watcher?.close();
      this.#more.raise();
    });
    try {
      for (;;) {
        const records = await this.#folder.run(() => reader.next(), signal);
        if (records === undefined) break;
        const lines = records.filter((each) => each.kind === "line").filter(({ number }) => number > this.#cursor.line);
        if (lines.length === 0) continue;
        while (lines.length > 0) await this.#send(lines.splice(0, BATCH_LINES), signal);
        await this.#save(signal);
      }
      if (!isLast && watcher !== undefined) await this.#more.wait(signal);
      return !isLast;
    } finally {
      watcher?.close();
    }
  }

  async #send(lines: readonly NumberedLine[], signal: AbortSignal): Promise<void> {
    const { archive, clock, turns } = this.#parts;
    // The Archive orders by time, so that of the records never goes back, though a clock may.
    let atMs = this.#cursor.line === 0 ? 0 : this.#cursor.atMs;
    const records = lines.map((line) => lineRecord(line, (atMs = Math.max(atMs, Math.floor(line.atUs / 1_000)))));
    const bytes = lines.reduce((sum, { data }) => sum + data.length, 0);
    const restMs = Math.floor(Math.max(lines.length / LINES_PER_MS, bytes / BYTES_PER_MS));
    this.loseUntil({ number: lines[0]?.number ?? 0, atMs });
    const turn = async (): Promise<void> => {
      for (const record of records) if (hourOf(record.atMs) !== this.#listedHour) await this.#list(record.atMs, signal);
      await archive.write(lineSeries(this.#cursor.task.id), records, signal).catch((error: unknown) => {
        // Redis may come back empty.
        this.#listedHour = undefined;
        throw error;
      });
      this.#cursor = { ...this.#cursor, line: lines.at(-1)?.number ?? 0, atMs };
      if (restMs > 0) await clock.sleep(restMs, signal);
    };
    await untilArchived(this.#parts, () => turns.run(turn, signal), signal);
  }

  async #list(atMs: number, signal: AbortSignal): Promise<void> {
    const { task } = this.#cursor;
    await this.#parts.archive.write(listingSeries(task.serviceName), [listingRecord(task, atMs)], signal);
    this.#listedHour = hourOf(atMs);
  }

  /** A full disk does not stop the shipping. */
  async #save(signal: AbortSignal): Promise<void> {
    try {
      await this.#folder.run(() => writeCursor(this.#dir, this.#cursor), signal);
    } catch (error) {
      signal.throwIfAborted();
      this.#parts.logger.debug("how far a log was sent cannot be written down", { error: errorText(error) });
    }
  }
}
