// Serves the logs of a task, or the merged logs of services.

import { abortable } from "../../../../../proto/base/abort.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import { MergedStream } from "../../../../../proto/base/merge.ts";
import { asWarning } from "../../../../../proto/base/warning.ts";
import type { LogsMessage, TaskLogLine } from "../../../../../proto/gen/control.ts";
import type { LogsTarget } from "../../../../client/queries/log-search.ts";
import type { LogBatch, LogStreams } from "../../../api/logs.ts";
import type { StreamContext } from "../../handlers.ts";
import { parsePositions } from "./cursor.ts";
import { followLogs } from "./follow.ts";
import { scheduledTasksOf, sourceOf, targetsOf } from "./sources.ts";

/** The tasks share this many initial lines, within the limits for each task. */
const TAILS_LINES = 2_000;
const TAIL_MIN = 5;
const TAIL_MAX = 1_000;

export async function* streamLogs(
  context: StreamContext,
  params: Partial<LogStreams["logs"]["params"]>,
): AsyncGenerator<LogBatch> {
  const { client, input, signal } = context;
  const targets = targetsOf(params);
  const names = targets.map(({ serviceRef }) => serviceRef);
  const positions = parsePositions((await abortable(input[Symbol.asyncIterator]().next(), signal)).value);
  const control = await client.control();
  let snapshot = await context.snapshot();
  const count = Math.max(1, scheduledTasksOf(snapshot, names).length);
  const tail = Math.min(TAIL_MAX, Math.max(TAIL_MIN, Math.floor(TAILS_LINES / count)));

  async function* read(target: LogsTarget, attempt: AbortSignal): AsyncGenerator<LogsMessage, void, undefined> {
    const request = { ...target, follow: true, tail, sinceMs: 0, stdout: true, stderr: true };
    try {
      for await (const message of control.logs(request, { signal: attempt })) {
        // The snapshot is replaced when its watch reconnects.
        if (message.lines.some(({ taskId }) => !snapshot.tasks.has(taskId))) snapshot = await context.snapshot();
        yield message;
      }
    } catch (error) {
      // One service that was just removed does not end the logs of the others.
      if (names.length < 2 || !isSwarmError(error, "NotFound")) throw error;
      yield { lines: [], warning: asWarning("records-missing", error.message) };
    }
  }
  const open = (attempt: AbortSignal): AsyncIterable<LogsMessage> => {
    const merged = new MergedStream<LogsMessage>();
    for (const target of targets) merged.add(read(target, attempt));
    merged.seal();
    return merged;
  };
  const nameOf = (line: TaskLogLine): string => sourceOf(snapshot, line);
  yield* followLogs({ open, positions, sourceOf: nameOf, tailLines: tail * count, clock: systemClock }, signal);
}
