// Decides whether a task still matches its service. A placement change replaces only tasks on nodes that it excludes.

import type { NormalizedService, NormalizedTask } from "../../proto/model/objects.ts";
import { meetsPlacement } from "../placement/filters.ts";
import { isCurrentVersion } from "../placement/task-version.ts";
import type { ReadTx } from "../store/tx.ts";

/** Whether the task must be replaced to match the service's spec. */
export function isOutdated(tx: ReadTx, task: NormalizedTask, service: NormalizedService): boolean {
  if (!isCurrentVersion(task, service)) return true;
  return task.specVersion !== service.specVersion && isExcluded(tx, task, service);
}

/** Whether the service's placement excludes the task's node. */
export function isExcluded(tx: ReadTx, task: NormalizedTask, service: NormalizedService): boolean {
  const node = tx.nodes.get(task.nodeId);
  return node !== undefined && !meetsPlacement(node, service.spec.task.placement);
}
