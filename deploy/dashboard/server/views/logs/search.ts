// Serves a search of the logs that the nodes have stored. As a stream, it runs once and is cancelled with its page.

import { systemClock } from "../../../../../proto/base/clock.ts";
import { parseTimestamp } from "../../../../../proto/base/timestamp.ts";
import { searchLogs } from "../../../../client/queries/log-search.ts";
import type { LogMatches, LogStreams } from "../../../api/logs.ts";
import type { StreamContext } from "../../handlers.ts";
import { LineAssembler, plainText } from "./lines.ts";
import { sourceOf, targetsOf } from "./sources.ts";

export async function* streamLogSearch(
  context: StreamContext,
  params: Partial<LogStreams["logSearch"]["params"]>,
): AsyncGenerator<LogMatches> {
  const timeOf = (name: "since" | "until"): number => {
    const text = params[name] ?? "";
    return text === "" ? 0 : parseTimestamp(text, { name, nowMs: systemClock.now() });
  };
  const { lines, moreUntilMs, warnings } = await searchLogs(
    { control: context.client.control, signal: context.signal, clock: systemClock },
    { targets: targetsOf(params), text: params.text ?? "", sinceMs: timeOf("since"), untilMs: timeOf("until") },
  );
  const snapshot = await context.snapshot();
  const assembler = new LineAssembler((line) => sourceOf(snapshot, line));
  const entries = lines.flatMap((line) => assembler.take(line) ?? []);
  yield { entries, warnings: warnings.map(plainText), sinceMs: timeOf("since"), moreUntilMs };
}
