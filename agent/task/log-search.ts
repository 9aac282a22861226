// Searches a task's stored log, newest line first, with limits on matches, bytes, time and concurrency.

import { readLogBackward } from "../../native/index.ts";
import { withDeadline } from "../../proto/base/abort.ts";
import { exhausted, isSwarmError } from "../../proto/base/errors.ts";
import { withoutEscapes } from "../../proto/base/sanitize.ts";
import { Semaphore } from "../../proto/base/semaphore.ts";
import type { LogLine, LogsOpen, StreamFrame } from "../../proto/gen/streams.ts";
import { TASK_SEARCH_MS, exceedsResult } from "../../proto/model/task/log-search.ts";
import { FRAME_BYTES_MAX } from "../../proto/rpc/stream-frames.ts";
import type { LogSource } from "./logs.ts";

/** Of output within the time range. A log of the default size has less. */
const SCANNED_BYTES_MAX = 64 * 1_048_576;
/** Enough for the longest text. */
const OVERLAP_BYTES = 1_024;
/** For all searches on this node. The limit on streams limits the queue. */
const turns = new Semaphore(2);

interface Progress {
  readonly lines: LogLine[];
  /** The time of the oldest line that was searched. */
  reachedUs?: number;
}

export async function* serveLogSearch(
  open: LogsOpen,
  { clock, logPath }: Pick<LogSource, "clock" | "logPath">,
  parent: AbortSignal,
): AsyncGenerator<StreamFrame, void, undefined> {
  const progress: Progress = { lines: [] };
  const isComplete = await withDeadline({ clock, ms: TASK_SEARCH_MS, what: "the search", parent }, (signal) =>
    turns.run(() => scan(logPath(), open, progress, signal), signal),
  ).catch((error: unknown) => {
    if (!isSwarmError(error, "DeadlineExceeded")) throw error;
    if (progress.reachedUs === undefined) throw exhausted("the node is too busy: try again, or select fewer tasks");
    return false;
  });
  const lines: LogLine[] = [];
  let bytes = 0;
  for (const line of progress.lines) {
    if (bytes + line.data.length > FRAME_BYTES_MAX) {
      yield { frame: { $case: "logs", value: { lines: lines.splice(0) } } };
      bytes = 0;
    }
    lines.push(line);
    bytes += line.data.length;
  }
  yield { frame: { $case: "logs", value: { lines, searchedFromUs: isComplete ? 0 : progress.reachedUs } } };
}

/** Returns false if it stopped at the limit on scanned bytes. */
async function scan(path: string, open: LogsOpen, progress: Progress, signal: AbortSignal): Promise<boolean> {
  const { text = "", untilMs = 0 } = open.search ?? {};
  const range = { sinceUs: open.sinceMs * 1_000, untilUs: untilMs === 0 ? Infinity : untilMs * 1_000 };
  const match = matcherOf(text.toLowerCase());
  let [scannedBytes, bytes] = [0, 0];
  for await (const batch of readLogBackward(path, range)) {
    signal.throwIfAborted();
    for (const line of batch) {
      const { atUs, stderr } = line;
      if (atUs < range.sinceUs || atUs > range.untilUs || !(stderr ? open.stderr : open.stdout)) continue;
      scannedBytes += line.data.length;
      if (scannedBytes > SCANNED_BYTES_MAX) return false;
      progress.reachedUs = atUs;
      const data = match(line);
      if (data === undefined) continue;
      progress.lines.push({ atUs, stderr, data, partial: false });
      bytes += data.length;
      if (exceedsResult({ lines: progress.lines.length, bytes })) return true;
    }
  }
  return true;
}

/** Each piece of a long line matches on its own. A match that continues in the next piece includes that one's start. */
function matcherOf(text: string): (line: LogLine & { readonly data: Buffer }) => Buffer | undefined {
  const matches = (data: Buffer): boolean => withoutEscapes(data.toString()).toLowerCase().includes(text);
  const later = new Map<boolean, Buffer>();
  return ({ data, partial, stderr }) => {
    const overlap = partial ? later.get(stderr)?.subarray(0, OVERLAP_BYTES) : undefined;
    later.set(stderr, data);
    if (matches(data)) return data;
    if (overlap === undefined || matches(overlap)) return undefined;
    const joined = Buffer.concat([data, overlap]);
    return matches(joined) ? joined : undefined;
  };
}
