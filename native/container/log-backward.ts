// Reads a container's log from its newest line to its oldest, across the rotated files.

import { closeAll, openAll } from "./log-file.ts";
import { type LogLine, parseLogLine } from "./log-line.ts";

/** A line is timestamped at its first byte and stored at its last, so times are only roughly in order. */
const DISORDER_US = 60_000_000;

/**
 * Yields one batch per read of about 64 KiB, so the event loop runs in between. The batches cover the range, and may be
 * empty or have lines outside it. A missing log is empty.
 */
export async function* readLogBackward(
  path: string,
  { sinceUs, untilUs }: Readonly<Record<"sinceUs" | "untilUs", number>>,
): AsyncGenerator<readonly LogLine[], void, undefined> {
  const files = await openAll(path);
  try {
    for (const file of files.toReversed())
      for await (const stored of file.readBackward()) {
        const ends = [stored[0], stored.at(-1)].map((end) => (end && parseLogLine(end.bytes))?.atUs ?? NaN);
        if (stored.length > 1 && Math.max(...ends) < sinceUs - DISORDER_US) return;
        yield Math.min(...ends) > untilUs + DISORDER_US ? [] : stored.flatMap(({ bytes }) => parseLogLine(bytes) ?? []);
      }
  } finally {
    await closeAll(files);
  }
}
