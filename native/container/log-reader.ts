// Reads a container's log: over its rotated files from the oldest, on as it grows, and on again when the file is rotated under
// the reader. Lines are numbered by the shim, so what rotation or a full disk took away is told as lost, never passed over.

import type { Clock } from "../../proto/base/clock.ts";
import { Changes } from "./log-changes.ts";
import { type LogFile, type StoredLine, closeAll, openAll, openFrom } from "./log-file.ts";
import { type LogLine, isNumberLine, parseLogLine } from "./log-line.ts";
import { type Tail, findTail, isBefore } from "./log-tail.ts";

/** Counted from 1, over all files of the log. */
export type NumberedLine = LogLine & { readonly number: number };

export type LogLineRecord =
  | NumberedLine
  /** So many lines are missing here. */
  | { readonly kind: "lost"; readonly lines: number };

export interface ReadLogsOptions {
  /** The file written to; older ones are beside it as ".1", ".2" ... */
  readonly path: string;
  /** Go on until `ended`. Without it, the log ends where it ended when the reading began. */
  readonly follow: boolean;
  /** Only so many of the last lines that match; undefined: all. A line counts once, in parts or without a newline. */
  readonly tail: number | undefined;
  /** Unix time; 0: all. */
  readonly sinceMs: number;
  /** Unix time; absent or 0: no limit. */
  readonly untilMs?: number;
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly clock: Clock;
  /** True once nothing more will be written: the container's exit record is there, or the container is lost. */
  ended(): boolean;
}

/** The lines in the order in which they were written. A log that does not exist (yet) is empty. Rejects with the signal's reason. */
export async function* readLogs(
  options: ReadLogsOptions,
  signal: AbortSignal,
): AsyncGenerator<LogLineRecord, void, undefined> {
  const changes = options.follow ? new Changes(options, signal) : undefined;
  const reader = new LogReader(options, () => options.path);
  try {
    await reader.begin(signal);
    for (;;) {
      // Asked before reading: what was written until then is read below.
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
  /** The file being read, then those that were there at the beginning: they are open, so rotation cannot take them away. */
  #files: LogFile[] = [];
  /** Number of the line expected next; 0 before the first. */
  #expected = 0;
  #tail: Tail | undefined;
  #isOver = false;

  /** `path` may change between two reads, to links of the same files. */
  constructor(options: Selection, path: () => string) {
    this.#options = options;
    this.#path = path;
  }

  /** A line later than `untilMs` was reached. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Begins with the file that holds this line, or else with the oldest. */
  async beginNear(line: number): Promise<void> {
    const files = await openAll(this.#path());
    this.#expected = files.findLast((file) => file.first <= line)?.first ?? 0;
    await closeAll(files);
  }

  /** Begins with the tail, or else with the oldest line. */
  async begin(signal: AbortSignal): Promise<void> {
    this.#files = await openAll(this.#path());
    const { tail: count } = this.#options;
    if (count === undefined) return;
    const matches = (line: LogLine): boolean => this.#matches(line) && !this.#isLate(line);
    const tail = await findTail(this.#files, { count, matches }, signal);
    this.#tail = tail;
    await closeAll(this.#files.splice(0, this.#files.filter(({ first }) => first < tail.start.file).length));
  }

  /** The next records; undefined when all that is written was read. */
  async next(): Promise<LogLineRecord[] | undefined> {
    const { follow } = this.#options;
    while (!this.#isOver) {
      const file = this.#files[0] ?? (follow ? await openFrom(this.#path(), this.#expected) : undefined);
      if (file === undefined) break;
      this.#files[0] = file;
      // Looked at before reading: when it was replaced by then, nothing more is written to the one that is open.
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
    const tail = this.#tail;
    for (const { bytes, offset } of lines) {
      const place = { file: file.first, offset };
      const isSkipped = tail !== undefined && isBefore(place, tail.start);
      if (isSkipped && !isNumberLine(bytes)) {
        this.#expected++;
        continue;
      }
      const line = parseLogLine(bytes);
      if (line?.kind === "number") {
        const lost = line.next - this.#expected;
        if (this.#expected > 0 && lost > 0 && !isSkipped) records.push({ kind: "lost", lines: lost });
        this.#expected = line.next;
        continue;
      }
      const number = this.#expected++;
      if (line === undefined || !this.#matches(line)) continue;
      if (tail !== undefined && isBefore(place, line.stderr ? tail.stderr : tail.stdout)) continue;
      if (!this.#isLate(line)) records.push(Object.assign(line, { number }));
      // A line has the time of its first byte, so a late one can precede one of the tail.
      else if (tail === undefined || isBefore(tail.last, place)) {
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
