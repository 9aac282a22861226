// Serves the overview from the snapshot alone, so that no call delays the first page.

import { isJob } from "../../../../proto/model/service/mode.ts";
import { isServing, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { Overview, OverviewViews } from "../../api/overview.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { ViewHandlers } from "../handlers.ts";
import { nodeRows } from "./nodes/node-row.ts";
import { attentionOf } from "./overview/attention.ts";
import { tilesOf } from "./overview/tiles.ts";
import { activeServices } from "./find.ts";

const ATTENTION_MAX = 100;

export const OVERVIEW_VIEWS: ViewHandlers<OverviewViews> = {
  // A crash loop clears with time alone.
  overview: { throttleMs: 500, everyMs: 30_000, load: ({ nowMs, snapshot }) => overviewOf(snapshot, nowMs) },
};

export function overviewOf(snapshot: Snapshot, nowMs: number): Overview {
  const nodes = nodeRows(snapshot);
  const services = activeServices(snapshot);
  const { items, troubledServices } = attentionOf(snapshot, nowMs);
  let waiting = 0;
  for (const task of snapshot.tasks.values())
    if (wantsToRun(task.desiredState) && !isTerminal(task.status.state) && !isServing(task)) waiting++;
  return {
    services: {
      total: services.length,
      jobs: services.filter(({ spec }) => isJob(spec)).length,
      troubled: troubledServices,
    },
    tasks: { running: nodes.reduce((sum, { runningTasks }) => sum + runningTasks, 0), waiting },
    attention: items.slice(0, ATTENTION_MAX),
    omittedAttention: Math.max(0, items.length - ATTENTION_MAX),
    nodes,
    tiles: Object.fromEntries(["", ...snapshot.nodes.keys()].map((id) => [id, tilesOf(snapshot, id)])),
  };
}
