// Serves the views of the timeline.

import { systemClock } from "../../../../proto/base/clock.ts";
import type { TimelineStreams, TimelineViews } from "../../api/timeline.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";
import { eventBatches, parseTime } from "./timeline/batches.ts";
import { changesSince, clusterSummary } from "./timeline/summary.ts";
import type { DaemonClient } from "../../../client/client.ts";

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

/** The manager's clock may differ from that of this host. */
async function managerTime(client: DaemonClient): Promise<number> {
  const time = (await (await client.system()).dockerInfo())["SystemTime"];
  return typeof time === "string" ? Date.parse(time) : Date.now();
}
