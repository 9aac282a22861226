// Follows logs in batches, at a limited rate. It reads no faster than it sends, so a task that logs too much costs
// little. Once it has fallen behind, it skips to the tail of each log, and reports the gap.

import { childSignal } from "../../../../../proto/base/abort.ts";
import type { Clock } from "../../../../../proto/base/clock.ts";
import { Notifier } from "../../../../../proto/base/notifier.ts";
import type { LogsMessage, TaskLogLine } from "../../../../../proto/gen/control.ts";
import type { LogBatch, LogEntry, LogPosition } from "../../../api/logs.ts";
import { LogCursor } from "./cursor.ts";
import { LineAssembler, noticeAt } from "./lines.ts";

const BATCH_MS = 250;
export const BATCH_LINES = 500;
const BATCH_CHARACTERS = 131_072;
/** This many full batches in a row, besides those of the tails, mean that the logs grow faster than they are sent. */
const FULL_BATCHES_MAX = 8;

export interface LogSource {
  /** Starts at the tail of each log. */
  readonly open: (signal: AbortSignal) => AsyncIterable<LogsMessage>;
  /** The most lines that the tails have together. */
  readonly tailLines: number;
  readonly sourceOf: (line: TaskLogLine) => string;
  readonly positions: readonly LogPosition[];
  readonly clock: Clock;
}

/** The first batch is sent even if it is empty. */
export async function* followLogs(source: LogSource, signal: AbortSignal): AsyncGenerator<LogBatch> {
  const cursor = new LogCursor(source.positions);
  for (;;) {
    const attempt = childSignal(signal);
    const reader = new BatchReader(source, cursor);
    cursor.rewind();
    const reading = reader.run(attempt.signal);
    try {
      for (let full = 0, isFirst = true; full < FULL_BATCHES_MAX + source.tailLines / BATCH_LINES; isFirst = false) {
        await source.clock.sleep(BATCH_MS, signal);
        full = reader.isFull ? full + 1 : 0;
        const { end } = reader;
        const batch = reader.take();
        if (batch.entries.length > 0 || (isFirst && end === undefined)) yield batch;
        if (end?.kind === "failed") throw end.error;
        if (end !== undefined) return;
      }
    } finally {
      attempt.abort();
      attempt.release();
      await reading;
    }
    yield reader.take();
  }
}

class BatchReader {
  end: { readonly kind: "complete" } | { readonly kind: "failed"; readonly error: unknown } | undefined;
  readonly #source: LogSource;
  readonly #cursor: LogCursor;
  readonly #lines: LineAssembler;
  readonly #room = new Notifier();
  readonly #positions = new Map<string, LogPosition>();
  #entries: LogEntry[] = [];
  #characters = 0;

  constructor(source: LogSource, cursor: LogCursor) {
    this.#source = source;
    this.#cursor = cursor;
    this.#lines = new LineAssembler(source.sourceOf);
  }

  get isFull(): boolean {
    return this.#entries.length >= BATCH_LINES || this.#characters >= BATCH_CHARACTERS;
  }

  /** Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      for await (const { lines, warning } of this.#source.open(signal)) {
        await this.#untilRoom(signal);
        if (warning !== "") this.#add(noticeAt(this.#source.clock.now() * 1_000, warning));
        for (const part of lines) {
          await this.#untilRoom(signal);
          this.#read(part);
        }
      }
      this.end = { kind: "complete" };
    } catch (error) {
      this.end = { kind: "failed", error };
    }
    for (const entry of this.#lines.rest()) this.#add(entry);
  }

  take(): LogBatch {
    const batch = { entries: this.#entries, positions: [...this.#positions.values()] };
    this.#entries = [];
    this.#characters = 0;
    this.#positions.clear();
    this.#room.raise();
    return batch;
  }

  async #untilRoom(signal: AbortSignal): Promise<void> {
    while (this.isFull) await this.#room.wait(signal);
  }

  #read(part: TaskLogLine): void {
    if (part.line === undefined) return;
    const step = this.#cursor.advance(part.taskId, part.line);
    if (step.kind === "duplicate") return;
    if (step.kind === "gap") {
      const name = this.#source.sourceOf(part);
      const text =
        step.lines === undefined ? `lines of ${name} may be missing here` : `skipped lines of ${name}: ${step.lines}`;
      this.#add(noticeAt(part.line.atUs, text));
    }
    const entry = this.#lines.take(part);
    if (entry !== undefined) this.#add(entry);
  }

  #add(entry: LogEntry): void {
    this.#entries.push(entry);
    this.#characters += entry.text.length;
    if (entry.kind !== "notice") this.#positions.set(entry.taskId, this.#cursor.positionOf(entry.taskId));
  }
}
