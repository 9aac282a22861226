// Serves the overview from the snapshot alone, so that no call delays the first page.

import { isDown, nodeNameOf } from "../../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { TaskState, isServing, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { problemsOf } from "../../../client/queries/status/problems.ts";
import type { Status, Tone } from "../../api/common.ts";
import type { Overview, OverviewViews, Tile, Tiles } from "../../api/overview.ts";
import type { Snapshot } from "../../../client/queries/snapshot.ts";
import type { ViewHandlers } from "../handlers.ts";
import { nodeRows } from "./nodes/node-row.ts";
import { PROBLEMS, attentionOf } from "./overview/attention.ts";
import { SETUP } from "./overview/setup.ts";
import { activeServices } from "./find.ts";
import { taskStatus } from "./task-row.ts";

/** The nodes share the page's tiles equally, within the limits per node. */
const PAGE_TILES = 2_000;
const NODE_TILES = { min: 10, max: 60 } as const;
const RANKS: Readonly<Record<Tone, number>> = { error: 0, warning: 1, busy: 2, neutral: 3, ok: 4 };

export const OVERVIEW_VIEWS: ViewHandlers<OverviewViews> = {
  // A crash loop clears with time alone.
  overview: { throttleMs: 500, everyMs: 30_000, load: ({ nowMs, snapshot }) => overviewOf(snapshot, nowMs) },
  problems: PROBLEMS,
  setup: SETUP,
};

export function overviewOf(snapshot: Snapshot, nowMs: number): Overview {
  const nodes = nodeRows(snapshot);
  const services = activeServices(snapshot);
  const problems = problemsOf({ snapshot, nowMs });
  let waiting = 0;
  for (const task of snapshot.tasks.values())
    if (wantsToRun(task.desiredState) && !isTerminal(task.status.state) && !isServing(task)) waiting++;
  return {
    services: {
      total: services.length,
      jobs: services.filter(({ spec }) => isJob(spec)).length,
      troubled: new Set(problems.flatMap((each) => each.services ?? [])).size,
    },
    tasks: { running: nodes.reduce((sum, { runningTasks }) => sum + runningTasks, 0), waiting },
    attention: attentionOf(problems),
    nodes,
    tiles: Object.fromEntries(["", ...snapshot.nodes.keys()].map((id) => [id, tilesOf(snapshot, id)])),
  };
}

/** Chooses the tasks that a node's card shows. The empty ID selects the tasks without a node. */
function tilesOf(snapshot: Snapshot, nodeId: string): Tiles {
  const max = Math.min(NODE_TILES.max, Math.max(NODE_TILES.min, Math.floor(PAGE_TILES / snapshot.nodes.size)));
  const node = snapshot.nodes.get(nodeId);
  const all = snapshot
    .tasksOn(nodeId)
    .filter(({ status }) => !isTerminal(status.state))
    .map((task) => ({ task, status: isDown(node) ? ON_DOWN_NODE : tileStatus(task) }));
  if (all.length > max)
    all.sort((a, b) => RANKS[a.status.tone] - RANKS[b.status.tone] || (a.task.id < b.task.id ? -1 : 1));
  const host = nodeNameOf(snapshot.nodes, nodeId);
  const shown = all
    .slice(0, max)
    .map(({ status, task: { id, serviceName, slot } }): [string, Tile] => [
      id,
      [taskName({ serviceName, slot, nodeId: host }), status.tone, status.label],
    ]);
  return { shown: Object.fromEntries(shown), omitted: all.length - shown.length };
}

const ON_DOWN_NODE: Status = { tone: "neutral", label: "Unknown" };

/** A failed task has no tile, so its replacement shows the failure until it runs. */
function tileStatus(task: NormalizedTask): Status {
  const isRestarting = task.quickFailures > 0 && task.status.state < TaskState.RUNNING && wantsToRun(task.desiredState);
  return isRestarting ? { tone: "error", label: "Restarting" } : taskStatus(task);
}
