// The states that the rules of a prediction compare.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { shortList } from "../../../proto/base/text.ts";
import { isDown, nodeNameOf } from "../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { isServing } from "../../../proto/model/task/state.ts";
import { slotKey } from "../../persistence/store/slot-name.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

const NAMES_MAX = 5;

export interface Outage {
  readonly now: UnixMs;
  /** Without the nodes that are already down. */
  readonly failedIds: readonly string[];
  readonly hasQuorum: boolean;
  readonly before: ReadTx;
  /** Where the cluster settles if nothing fails. What is missing here is not the outage's fault. */
  readonly baseline: ReadTx;
  /** The nodes are down, and the leader has not reacted yet. */
  readonly cut: ReadTx;
  /** Where the cluster settles after the failure. Without a quorum, it is `cut`. */
  readonly after: ReadTx;
}

/** The service's running tasks on nodes that are up, one per slot. */
export function runningTasks(view: ReadTx, serviceId: string): readonly NormalizedTask[] {
  const tasks = view.tasks.byService(serviceId).filter((task) => isRunning(view, task));
  return [...new Map(tasks.map((task) => [slotKey(task), task])).values()];
}

/** The task that runs in the same slot once the cluster has settled. */
export function replacementOf({ after }: Outage, lost: NormalizedTask): NormalizedTask | undefined {
  return after.tasks.bySlot(lost).find((task) => isRunning(after, task));
}

export function lostTasks({ before, failedIds }: Outage): readonly NormalizedTask[] {
  return failedIds.flatMap((id) => before.tasks.byNode(id)).filter(isServing);
}

export function nodeNames(view: ReadTx, ids: readonly string[]): string {
  return shortList(ids.map((id) => nodeNameOf(view.nodes, id)).sort(), NAMES_MAX);
}

function isRunning(view: ReadTx, task: NormalizedTask): boolean {
  return isServing(task) && !isDown(view.nodes.get(task.nodeId));
}
