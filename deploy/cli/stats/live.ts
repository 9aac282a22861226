// Polls live stats. After the first response, polling continues even while the cluster has no leader.

import { systemClock } from "../../../proto/base/clock.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { StatsRequest } from "../../../proto/gen/figures.ts";
import type { Context } from "../context.ts";
import { type ClusterStats, fetchStats } from "../../client/queries/stats.ts";

const EVERY_MS = 2_000;

export async function* pollStats(
  context: Context,
  request: Partial<StatsRequest>,
): AsyncGenerator<ClusterStats, never, undefined> {
  let requestedMs = systemClock.monotonicMs();
  yield await fetchStats(context, request);
  for (;;) {
    await systemClock.sleep(Math.max(0, requestedMs + EVERY_MS - systemClock.monotonicMs()), context.signal);
    requestedMs = systemClock.monotonicMs();
    yield await fetchStats(context, request).catch((error: unknown) => {
      if (!isSwarmError(error, "Unavailable") && !isSwarmError(error, "DeadlineExceeded")) throw error;
      return { nodes: [], services: [], tasks: [], unknown: [], warnings: [error.message], oldestMs: Infinity };
    });
  }
}
