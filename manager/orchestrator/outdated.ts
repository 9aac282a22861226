// Is a task still what its service asks for? A placement that has changed matters only to tasks on nodes that it excludes: nothing is
// restarted for the others.

import type { WholeService, WholeTask } from "../../proto/model/objects.ts";
import { meetsPlacement } from "../placement/filters.ts";
import { isCurrentVersion } from "../placement/task-version.ts";
import type { ReadTx } from "../store/tx.ts";

/** True when the task has to be replaced for the service to be as it is specified. */
export function isOutdated(tx: ReadTx, task: WholeTask, service: WholeService): boolean {
  if (!isCurrentVersion(task, service)) return true;
  return task.specVersion !== service.specVersion && isExcluded(tx, task, service);
}

/** Is the task on a node that the service's placement does not let it be on? */
export function isExcluded(tx: ReadTx, task: WholeTask, service: WholeService): boolean {
  const node = tx.nodes.get(task.nodeId);
  return node !== undefined && !meetsPlacement(node, service.spec.task.placement);
}
