// Reads and follows a container's log across rotations, oldest line first. The shim numbers the lines, so lines dropped
// by rotation or a full disk are reported as lost and never silently skipped.

import type { Clock } from "../../proto/base/clock.ts";
import { LogWatcher } from "./log-watcher.ts";
import { type LogFile, type StoredLine, closeAll, openAll, openFrom } from "./log-file.ts";
import { type LogLine, isNumberLine, parseLogLine, statedNumber } from "./log-line.ts";
import { type Tail, findTail, isBefore } from "./log-tail.ts";

/** Lines are numbered from 1 across all files of the log. */
export type NumberedLine = LogLine & { readonly number: number };

export type LogLineRecord =
  | NumberedLine
  /** The number of lines that are missing at this point. */
  | { readonly kind: "lost"; readonly lines: number };

export interface ReadLogsOptions {
  /** The current log file. Rotated files have the suffixes ".1", ".2" and so on. */
  readonly path: string;
  /** Keep reading until `ended` is true. Otherwise stop at the size that the log had when reading began. */
  readonly follow: boolean;
  /** Read only the last N matching lines. A line that is split or has no newline counts once. */
  readonly tail: number | undefined;
  /** A Unix time, or 0 for no limit. */
  readonly sinceMs: number;
  /** A Unix time. Omit it or pass 0 for no limit. */
  readonly untilMs?: number;
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly clock: Clock;
  /** True once nothing more will be written, because the container has exited or is lost. */
  ended(): boolean;
}

/** Yields lines in the order they were written. A missing log is empty. Rejects with the signal's reason. */
export async function* readLogs(
  options: ReadLogsOptions,
  signal: AbortSignal,
): AsyncGenerator<LogLineRecord, void, undefined> {
  const changes = options.follow ? new LogWatcher(options, signal) : undefined;
  const reader = new LogReader(options, () => options.path);
  try {
    await reader.begin(signal);
    for (;;) {
      // Check before reading, so that everything written before the end is still read below.
      const over = changes === undefined || options.ended() || options.clock.now() > untilMsOf(options);
      for (let batch = await reader.next(); batch !== undefined; batch = await reader.next()) {
        signal.throwIfAborted();
        yield* batch;
      }
      if (over || reader.isOver) return;
      await changes.wait();
    }
  } finally {
    changes?.close();
    await reader.close();
  }
}

type Selection = Omit<ReadLogsOptions, "path" | "clock" | "ended">;

function untilMsOf({ untilMs = 0 }: Selection): number {
  return untilMs === 0 ? Infinity : untilMs;
}

export class LogReader {
  readonly #options: Selection;
  readonly #path: () => string;
  /** The current file, then the others that existed at the start. They stay open, so rotation cannot lose them. */
  #files: LogFile[] = [];
  /** The number of the next expected line, or 0 before the first. */
  #expected = 0;
  #tail: Tail | undefined;
  #isOver = false;

  /** `path` may change between reads, as long as it refers to hardlinks of the same files. */
  constructor(options: Selection, path: () => string) {
    this.#options = options;
    this.#path = path;
  }

  /** A line later than `untilMs` was reached. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Starts at the file that contains this line, or else at the oldest file. Returns the oldest line's number, or 0. */
  async beginNear(line: number): Promise<number> {
    const files = await openAll(this.#path());
    this.#expected = files.findLast((file) => file.first <= line)?.first ?? 0;
    await closeAll(files);
    return files[0]?.first ?? 0;
  }

  /** Starts at the tail if one was requested, or else at the oldest line. */
  async begin(signal: AbortSignal): Promise<void> {
    this.#files = await openAll(this.#path());
    const { tail: count } = this.#options;
    if (count === undefined) return;
    const matches = (line: LogLine): boolean => this.#matches(line) && !this.#isLate(line);
    const tail = await findTail(this.#files, { count, matches }, signal);
    this.#tail = tail;
    await closeAll(this.#files.splice(0, this.#files.filter(({ first }) => first < tail.start.file).length));
  }

  /** Returns the next records, or undefined if everything written so far has been read. */
  async next(): Promise<LogLineRecord[] | undefined> {
    const { follow } = this.#options;
    while (!this.#isOver) {
      const file = this.#files[0] ?? (follow ? await openFrom(this.#path(), this.#expected) : undefined);
      if (file === undefined) break;
      this.#files[0] = file;
      // Check before reading: if the file was already rotated, nothing more will be written to it.
      const isComplete = !follow || (await file.replaced(this.#path()));
      const lines = await file.read(follow ? Infinity : file.sizeBytes);
      if (lines !== undefined) return this.#select(file, lines);
      if (!isComplete) break;
      await this.#files.shift()?.close();
    }
    return undefined;
  }

  close(): Promise<void> {
    return closeAll(this.#files.splice(0));
  }

  #select(file: LogFile, lines: readonly StoredLine[]): LogLineRecord[] {
    const records: LogLineRecord[] = [];
    const tail = file.wasTruncated ? undefined : this.#tail;
    for (const { bytes, offset } of lines) {
      const position = { file: file.first, offset };
      const isSkipped = tail !== undefined && isBefore(position, tail.start);
      const stated = offset === 0 && !file.wasTruncated ? file.first : statedNumber(bytes);
      if (stated !== undefined) {
        const lost = stated - this.#expected;
        // A gap before the first line of a tail is not part of it.
        const isInside = tail === undefined || isBefore(tail.start, position);
        if (this.#expected > 0 && lost > 0 && (isInside || !isBefore(position, tail.end)))
          records.push({ kind: "lost", lines: lost });
        this.#expected = stated;
      }
      if (isNumberLine(bytes)) continue;
      const number = this.#expected++;
      const line = isSkipped ? undefined : parseLogLine(bytes);
      if (line === undefined || !this.#matches(line)) continue;
      if (tail !== undefined && isBefore(position, line.stderr ? tail.stderr : tail.stdout)) continue;
      if (!this.#isLate(line)) records.push(Object.assign(line, { number }));
      // A line is timestamped at its first byte, so a late line can precede a line of the tail.
      else if (tail === undefined || isBefore(tail.last, position)) {
        this.#isOver = true;
        break;
      }
    }
    return records;
  }

  #matches(line: LogLine): boolean {
    return (line.stderr ? this.#options.stderr : this.#options.stdout) && line.atUs >= this.#options.sinceMs * 1000;
  }

  #isLate(line: LogLine): boolean {
    return line.atUs > untilMsOf(this.#options) * 1000;
  }
}
