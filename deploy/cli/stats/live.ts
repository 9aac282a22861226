// Polls live stats. After the first response, polling continues even while the cluster has no leader.

import { asWarning } from "../../../proto/base/warning.ts";
import { isTransient } from "../../client/follow.ts";
import type { StatsRequest } from "../../../proto/gen/figures.ts";
import type { Context } from "../context.ts";
import { type ClusterStats, fetchStats } from "../../client/queries/stats.ts";

const EVERY_MS = 2_000;

export async function* pollStats(
  context: Context,
  request: Partial<StatsRequest>,
): AsyncGenerator<ClusterStats, never, undefined> {
  let requestedMs = context.clock.monotonicMs();
  yield await fetchStats(context, request);
  for (;;) {
    await context.clock.sleep(Math.max(0, requestedMs + EVERY_MS - context.clock.monotonicMs()), context.signal);
    requestedMs = context.clock.monotonicMs();
    yield await fetchStats(context, request).catch((error: unknown) => {
      if (context.signal.aborted || !isTransient(error)) throw error;
      return {
        nodes: [],
        services: [],
        tasks: [],
        unknown: [],
        warnings: [asWarning("records-missing", error.message)],
        oldestMs: Infinity,
      };
    });
  }
}
