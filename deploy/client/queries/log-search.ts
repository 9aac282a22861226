// Searches the logs that nodes have stored for services or tasks, by text and time range.

import { isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import { shortList, truncateLines } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { LogsRequest, TaskLogLine } from "../../../proto/gen/control.ts";
import type { LogSearch } from "../../../proto/gen/streams.ts";
import {
  type Matches,
  NO_MATCHES,
  SEARCH_MS,
  narrowedSinceMs,
  withMatches,
} from "../../../proto/model/task/log-search.ts";
import type { OperationClient } from "../operation.ts";

const CONCURRENCY_MAX = 4;
const WARNINGS_MAX = 20;

/** Exactly one of the two fields is non-empty. */
export type LogsTarget = Pick<LogsRequest, "serviceRef" | "taskRefs">;

export interface LogQuery extends LogSearch, Pick<LogsRequest, "sinceMs"> {
  readonly targets: readonly LogsTarget[];
}

export interface FoundLogs {
  /** The newest matches, oldest first. */
  readonly lines: readonly TaskLogLine[];
  /** Set if there are more matches. A search that ends at this time returns the next ones. */
  readonly moreUntilMs: number | undefined;
  /** What was not searched, and why. */
  readonly warnings: readonly WarningText[];
}

export async function searchLogs(
  client: Pick<OperationClient, "control" | "signal" | "clock">,
  { sinceMs, targets, ...search }: LogQuery,
): Promise<FoundLogs> {
  const { clock, signal } = client;
  const control = await client.control();
  const endMs = clock.monotonicMs() + SEARCH_MS;
  const queue = [...targets];
  const warnings = new Set<WarningText>();
  let matches = NO_MATCHES;
  const query = async (target: LogsTarget): Promise<void> => {
    const selection = {
      sinceMs: narrowedSinceMs(matches, sinceMs),
      follow: false,
      tail: 0,
      stdout: true,
      stderr: true,
    };
    let result: readonly TaskLogLine[] | undefined;
    for await (const message of control.logs({ ...target, ...selection, search }, { signal })) {
      if (message.warning !== "") warnings.add(message.warning);
      if (message.isSearchResult === true) result = message.lines;
    }
    if (result === undefined) throw unavailable("the search ended without a result: try again");
    matches = withMatches(matches, result);
  };
  const lane = async (): Promise<void> => {
    while (clock.monotonicMs() < endMs) {
      const target = queue.shift();
      if (target === undefined) return;
      await query(target).catch((error: unknown) => {
        // One service that was just removed does not fail the search of the others.
        if (targets.length < 2 || !isSwarmError(error, "NotFound")) throw error;
        warnings.add(asWarning("records-missing", error.message));
      });
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY_MAX }, lane));
  const left = queue.map(({ serviceRef, taskRefs }) => serviceRef || taskRefs.join(", "));
  if (left.length > 0)
    warnings.add(
      asWarning(
        "list-truncated",
        `logs of ${shortList(left, 3)} were not searched within the time limit: select one service`,
      ),
    );
  return resultOf(
    matches,
    truncateLines([...warnings], WARNINGS_MAX).map((text) => asWarning("records-missing", text)),
  );
}

function resultOf(matches: Matches, warnings: readonly WarningText[]): FoundLogs {
  const lines = matches.lines.toReversed();
  if (!matches.hasMore) return { lines, warnings, moreUntilMs: undefined };
  const [nextMs = 0, newestMs] = [lines.shift(), lines.at(-1)].map((each) =>
    Math.ceil((each?.line?.atUs ?? 0) / 1_000),
  );
  if (nextMs !== newestMs) return { lines, warnings, moreUntilMs: nextMs };
  // A search that ends at this time would return the same lines again.
  const skipped = asWarning(
    "list-truncated",
    "more lines of the same millisecond match than can be shown: search for more specific text",
  );
  return { lines, warnings: [...warnings, skipped], moreUntilMs: nextMs - 1 };
}
