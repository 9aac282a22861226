// The logs of a task or of services.

import type { Stream, View } from "./common.ts";

export interface LogEntry {
  readonly atUs: number;
  /** A notice comes from the daemon or the dashboard, and explains missing lines. */
  readonly kind: "stdout" | "stderr" | "notice";
  /** Such as "web.1.abcdef@m1". Empty for a notice. */
  readonly source: string;
  readonly taskId: string;
  /** Without escape sequences. Control characters are spelled out. */
  readonly text: string;
}

/** The last line that was read from a task. The number is 0 if its node does not number lines. */
export type LogPosition = readonly [taskId: string, number: number, atUs: number];

/** A resumed stream accepts the positions of this many tasks. */
export const LOG_POSITIONS_MAX = 500;

export interface LogBatch {
  readonly entries: readonly LogEntry[];
  /** Only those that changed. */
  readonly positions: readonly LogPosition[];
}

export interface LogMatches {
  readonly entries: readonly LogEntry[];
  /** What was not searched, and why. */
  readonly warnings: readonly string[];
  /** The start of the range, or 0. */
  readonly sinceMs: number;
  /** Set if there are more matches. A search that ends at this time returns the next ones. */
  readonly moreUntilMs?: number | undefined;
}

export interface LogTask {
  readonly id: string;
  readonly label: string;
}

export interface LogViews {
  /** The tasks to filter by, running ones first. `services` are names, separated by commas. */
  readonly logTasks: View<{ readonly services: string }, { readonly tasks: readonly LogTask[]; readonly more: number }>;
}

export interface LogStreams {
  /** A task takes precedence over services. The only input is the positions to resume from, and it is required. */
  readonly logs: Stream<{ readonly services: string; readonly task: string }, LogBatch, readonly LogPosition[]>;
  /** Has one item. The times are as for `service logs --since`, or empty. */
  readonly logSearch: Stream<Readonly<Record<"services" | "task" | "text" | "since" | "until", string>>, LogMatches>;
}
