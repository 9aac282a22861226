// Chooses the tasks that a node's card shows.

import { nameOfNode } from "../find.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { taskName } from "../../../../../proto/model/task/name.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../../proto/model/task/state.ts";
import type { Status, Tone } from "../../../api/common.ts";
import type { Tile, Tiles } from "../../../api/overview.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { isDown } from "../nodes/node-row.ts";
import { taskStatus } from "../task-row.ts";

/** The nodes share the page's tiles equally, within the limits per node. */
const PAGE_TILES = 2_000;
const NODE_TILES = { min: 10, max: 60 } as const;
const RANKS: Readonly<Record<Tone, number>> = { error: 0, warning: 1, busy: 2, neutral: 3, ok: 4 };

/** The empty ID selects the tasks without a node. */
export function tilesOf(snapshot: Snapshot, nodeId: string): Tiles {
  const max = Math.min(NODE_TILES.max, Math.max(NODE_TILES.min, Math.floor(PAGE_TILES / snapshot.nodes.size)));
  const node = snapshot.nodes.get(nodeId);
  const all = snapshot
    .tasksOn(nodeId)
    .filter(({ status }) => !isTerminal(status.state))
    .map((task) => ({ task, status: isDown(node) ? ON_DOWN_NODE : tileStatus(task) }));
  if (all.length > max)
    all.sort((a, b) => RANKS[a.status.tone] - RANKS[b.status.tone] || (a.task.id < b.task.id ? -1 : 1));
  const host = nameOfNode(snapshot, nodeId);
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
