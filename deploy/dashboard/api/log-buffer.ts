// The log lines that a page holds: in time order, and limited in number and size. Pure.

import { LOG_POSITIONS_MAX, type LogBatch, type LogEntry, type LogPosition } from "./logs.ts";

export const LOG_LINES_MAX = 5_000;
export const LOG_CHARACTERS_MAX = 1_000_000;

export interface LogBuffer {
  readonly entries: readonly LogEntry[];
  /** Most recently changed last. */
  readonly positions: readonly LogPosition[];
  /** Counts all entries, including those that were discarded. */
  readonly received: number;
}

export const EMPTY_LOG: LogBuffer = { entries: [], positions: [], received: 0 };

export function withBatch(buffer: LogBuffer, batch: LogBatch): LogBuffer {
  const entries = [...buffer.entries, ...batch.entries].sort((a, b) => a.atUs - b.atUs);
  let characters = 0;
  const lastDiscarded = entries.findLastIndex(
    ({ text }, index) => (characters += text.length) > LOG_CHARACTERS_MAX || entries.length - index > LOG_LINES_MAX,
  );
  const changed = new Set(batch.positions.map(([taskId]) => taskId));
  const unchanged = buffer.positions.filter(([taskId]) => !changed.has(taskId));
  return {
    entries: entries.slice(lastDiscarded + 1),
    positions: [...unchanged, ...batch.positions].slice(-LOG_POSITIONS_MAX),
    received: buffer.received + batch.entries.length,
  };
}
