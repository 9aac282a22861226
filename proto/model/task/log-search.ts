// The size of a log search's result. Nodes, the leader and clients each keep the newest matches up to the limit, plus
// one, by which the client knows that there are more. Pure.

import type { TaskLogLine } from "../../gen/control.ts";

const LINES_MAX = 1_000;
const BYTES_MAX = 900_000;

/** How long a node searches one task's log, including the wait for its turn. */
export const TASK_SEARCH_MS = 8_000;
/** After this long, a search starts on no further task or service. */
export const SEARCH_MS = 20_000;

export interface Matches {
  /** Newest first. */
  readonly lines: readonly TaskLogLine[];
  /** Whether the last line is over the limit. */
  readonly hasMore: boolean;
}

export const NO_MATCHES: Matches = { lines: [], hasMore: false };

export function exceedsResult({ bytes, lines }: Readonly<Record<"bytes" | "lines", number>>): boolean {
  return lines > LINES_MAX || bytes > BYTES_MAX;
}

/** `added` is newest first, which decides the order of lines with the same time. */
export function withMatches({ lines }: Matches, added: readonly TaskLogLine[]): Matches {
  const all = [...lines, ...added].sort((a, b) => (b.line?.atUs ?? 0) - (a.line?.atUs ?? 0));
  let bytes = 0;
  const over = all.findIndex(({ line }, at) =>
    exceedsResult({ lines: at + 1, bytes: (bytes += line?.data.length ?? 0) }),
  );
  return over < 0 ? { lines: all, hasMore: false } : { lines: all.slice(0, over + 1), hasMore: true };
}

/** The start of the range that can still change the result. */
export function narrowedSinceMs({ hasMore, lines }: Matches, sinceMs: number): number {
  return hasMore ? Math.floor((lines.at(-1)?.line?.atUs ?? 0) / 1_000) : sinceMs;
}
