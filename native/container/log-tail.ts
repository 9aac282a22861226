// Finds the last lines of a log by reading it backward. A long line is several records, and records of the other stream may lie
// between them, so each stream has its own beginning.

import { LastLines } from "../../proto/base/last-lines.ts";
import type { LogFile } from "./log-file.ts";
import { type LogLine, parseLogLine } from "./log-line.ts";

export interface Place {
  /** The number of the file's first line. */
  readonly file: number;
  readonly offset: number;
}

export interface Tail {
  /** No record of the tail lies before `start`, and none of a stream before that stream's place. */
  readonly start: Place;
  readonly stdout: Place;
  readonly stderr: Place;
  /** Of its last record. */
  readonly last: Place;
}

export function isBefore(place: Place, other: Place): boolean {
  return place.file === other.file ? place.offset < other.offset : place.file < other.file;
}

/** `files`: the oldest first. What is written after they were opened follows the tail. */
export async function findTail(
  files: readonly LogFile[],
  { count, matches }: { readonly count: number; readonly matches: (line: LogLine) => boolean },
  signal: AbortSignal,
): Promise<Tail> {
  const lastLines = new LastLines(count);
  let tail: Tail | undefined;
  let last: Place | undefined;
  for (const file of files.toReversed()) {
    for await (const lines of file.readBackward()) {
      signal.throwIfAborted();
      for (const { bytes, offset } of lines) {
        // Not the file's size: its last record may be half written.
        tail ??= emptyAt({ file: file.first, offset: offset + bytes.length + 1 });
        if (lastLines.isComplete) return tail;
        const line = parseLogLine(bytes);
        if (line?.kind !== "line" || !matches(line) || !lastLines.take(line)) continue;
        const start = { file: file.first, offset };
        last ??= start;
        tail = { ...tail, start, last, [line.stderr ? "stderr" : "stdout"]: start };
      }
    }
  }
  return tail ?? emptyAt({ file: 0, offset: 0 });
}

function emptyAt(end: Place): Tail {
  return { start: end, stdout: end, stderr: end, last: end };
}
