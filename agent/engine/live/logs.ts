// A container's log between two times.

import { type LogLineRecord, type ReadLogsOptions, readLogs } from "../../../native/index.ts";

export async function* logsUntil(
  options: ReadLogsOptions & { readonly untilMs: number },
  signal: AbortSignal,
): AsyncGenerator<LogLineRecord, void, undefined> {
  const untilMs = options.untilMs === 0 ? Infinity : options.untilMs;
  const ended = (): boolean => options.ended() || options.clock.now() > untilMs;
  for await (const record of readLogs({ ...options, ended }, signal)) {
    if (record.kind === "line" && record.atUs > untilMs * 1_000) return;
    yield record;
  }
}
