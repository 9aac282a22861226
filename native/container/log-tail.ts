// Finds the last lines of a log by reading backward. A long line spans several records, which may be interleaved with
// the other stream, so each stream has its own start position.

import { LogTail } from "../../proto/base/log-tail.ts";
import type { LogFile } from "./log-file.ts";
import { type LogLine, parseLogLine } from "./log-line.ts";

export interface LogPosition {
  /** The number of the file's first line. */
  readonly file: number;
  readonly offset: number;
}

export interface Tail {
  /** The first record of the tail. `stdout` and `stderr` are the first record of each stream. */
  readonly start: LogPosition;
  readonly stdout: LogPosition;
  readonly stderr: LogPosition;
  /** The last record of the tail. */
  readonly last: LogPosition;
  /** Where the next record will be written. */
  readonly end: LogPosition;
}

export function isBefore(position: LogPosition, other: LogPosition): boolean {
  return position.file === other.file ? position.offset < other.offset : position.file < other.file;
}

/** `files` is ordered oldest first. Lines written after the files were opened come after the tail. */
export async function findTail(
  files: readonly LogFile[],
  { count, matches }: { readonly count: number; readonly matches: (line: LogLine) => boolean },
  signal: AbortSignal,
): Promise<Tail> {
  const lastLines = new LogTail(count);
  let tail: Tail | undefined;
  let last: LogPosition | undefined;
  for (const file of files.toReversed()) {
    for await (const lines of file.readBackward()) {
      signal.throwIfAborted();
      for (const { bytes, offset } of lines) {
        // The file size is not used, because the last record may be incomplete.
        tail ??= emptyAt({ file: file.first, offset: offset + bytes.length + 1 });
        if (lastLines.isComplete) return tail;
        const line = parseLogLine(bytes);
        if (line === undefined || !matches(line) || !lastLines.take(line)) continue;
        const start = { file: file.first, offset };
        last ??= start;
        tail = { ...tail, start, last, [line.stderr ? "stderr" : "stdout"]: start };
      }
    }
  }
  return tail ?? emptyAt({ file: 0, offset: 0 });
}

function emptyAt(end: LogPosition): Tail {
  return { start: end, stdout: end, stderr: end, last: end, end };
}
