// Serves the views of the timeline.

import { systemClock } from "../../../../proto/base/clock.ts";
import type { TimelineStreams, TimelineViews } from "../../api/timeline.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";
import { eventBatches } from "./timeline/batches.ts";
import { changesSince, clusterSummary } from "./timeline/summary.ts";
import { managerTime, parseTime } from "./timeline/time.ts";

const REACH_EVERY_MS = 60_000;

export const TIMELINE_VIEWS: ViewHandlers<TimelineViews> = {
  clusterSummary: { load: clusterSummary, throttleMs: 2_000 },
};

export const TIMELINE_STREAMS: StreamHandlers<TimelineStreams> = {
  async *events({ client, signal }, query) {
    const system = await client.system();
    const read = system.events.bind(system);
    yield* eventBatches({ read, clock: systemClock, nowMs: await managerTime(client), signal }, query);
  },
  async *reach({ client, signal }) {
    const local = await client.local();
    for (;;) {
      const { history } = await local.info({}, { signal });
      const nowMs = await managerTime(client);
      yield { fromMs: history?.fromMs ?? nowMs, gaps: history?.gaps ?? [], nowMs };
      await systemClock.sleep(REACH_EVERY_MS, signal);
    }
  },
  async *changes({ client, signal }, { since = "" }) {
    yield await changesSince(await client.local(), parseTime(since), signal);
  },
};
