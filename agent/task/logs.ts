// Streams a container's log as frames of several lines, in order, and follows it until the container exits. Lines lost
// to rotation are reported at the gap.

import { type LogLineRecord, readLogs } from "../../native/index.ts";
import { childSignal } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { LogAttributes, LogLine, LogsOpen, StreamFrame } from "../../proto/gen/streams.ts";

/** A batch is full at this size. */
const BATCH_BYTES = 49_152;
const FRAME_BYTES_MAX = 65_536;
const BATCH_LINES = 512;
/** How long a partial batch waits for more lines. */
const GATHER_MS = 5;

export interface LogSource {
  /** It can change until the container is created. */
  readonly logPath: () => string;
  /** Known once the log has a line. */
  readonly attributes: () => Promise<LogAttributes | undefined>;
  readonly clock: Clock;
  /** True once the container has stopped writing. */
  readonly ended: () => boolean;
}

/** Yields `logs` and `dropped` frames. A missing log counts as empty. */
export async function* serveLogs(
  open: LogsOpen,
  source: LogSource,
  signal: AbortSignal,
): AsyncGenerator<StreamFrame, void, undefined> {
  const both = !open.stdout && !open.stderr;
  const child = childSignal(signal);
  const lines = readLogs(
    {
      get path() {
        return source.logPath();
      },
      follow: open.follow,
      tail: open.tail,
      sinceMs: open.sinceMs,
      stdout: open.stdout || both,
      stderr: open.stderr || both,
      clock: source.clock,
      ended: source.ended,
    },
    child.signal,
  );
  const gathered = new LineBuffer();
  const pumping = pump(lines, gathered, child.signal);
  try {
    for (let isFirst = true; ;) {
      if (gathered.empty && gathered.over) break;
      if (gathered.empty) await gathered.more.wait(signal);
      else if (!gathered.full && !gathered.over) await source.clock.sleep(GATHER_MS, signal);
      for (const { frame } of frames(gathered.take())) {
        if (isFirst && frame?.$case === "logs") {
          isFirst = false;
          yield { frame: { ...frame, value: { ...frame.value, attributes: await source.attributes() } } };
        } else yield { frame };
      }
    }
    await pumping;
  } finally {
    child.abort(new SwarmError("Cancelled", "the log reader disconnected"));
    child.release();
    await pumping.catch(() => undefined);
  }
}

/** A bounded buffer between the file and the frames, so that a slow client slows down reading. */
class LineBuffer {
  /** Raised when there are records, or at the end. */
  readonly more = new Notifier();
  readonly #room = new Notifier();
  #records: LogLineRecord[] = [];
  #bytes = 0;
  #over = false;

  get empty(): boolean {
    return this.#records.length === 0;
  }

  get full(): boolean {
    return this.#bytes >= BATCH_BYTES || this.#records.length >= BATCH_LINES;
  }

  get over(): boolean {
    return this.#over;
  }

  async put(record: LogLineRecord, signal: AbortSignal): Promise<void> {
    const bytes = record.kind === "line" ? record.data.length : 0;
    while (this.full || (!this.empty && this.#bytes + bytes > FRAME_BYTES_MAX)) await this.#room.wait(signal);
    this.#records.push(record);
    this.#bytes += bytes;
    this.more.raise();
  }

  take(): LogLineRecord[] {
    const records = this.#records;
    this.#records = [];
    this.#bytes = 0;
    this.#room.raise();
    return records;
  }

  end(): void {
    this.#over = true;
    this.more.raise();
  }
}

async function pump(lines: AsyncIterable<LogLineRecord>, gathered: LineBuffer, signal: AbortSignal): Promise<void> {
  try {
    for await (const record of lines) await gathered.put(record, signal);
  } finally {
    gathered.end();
  }
}

function* frames(records: readonly LogLineRecord[]): Generator<StreamFrame, void, undefined> {
  let lines: LogLine[] = [];
  for (const record of records) {
    if (record.kind === "line") {
      const { atUs, stderr, data, partial, number } = record;
      lines.push({ atUs, stderr, data, partial, number });
      continue;
    }
    if (lines.length > 0) yield { frame: { $case: "logs", value: { lines } } };
    lines = [];
    yield { frame: { $case: "dropped", value: { bytes: 0, lines: record.lines } } };
  }
  if (lines.length > 0) yield { frame: { $case: "logs", value: { lines } } };
}
