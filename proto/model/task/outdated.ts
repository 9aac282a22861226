// Decides whether a task still matches its service. A placement change replaces only tasks on nodes that it excludes.

import type { NormalizedNode, NormalizedService, NormalizedTask } from "../objects.ts";
import { meetsPlacement } from "../service/placement.ts";
import { isCurrentVersion } from "./version.ts";

interface Nodes {
  readonly nodes: { get(id: string): NormalizedNode | undefined };
}

/** Whether the task must be replaced to match the service's spec. */
export function isOutdated(view: Nodes, task: NormalizedTask, service: NormalizedService): boolean {
  if (!isCurrentVersion(task, service)) return true;
  return task.specVersion !== service.specVersion && isExcluded(view, task, service);
}

/** Whether the service's placement excludes the task's node. */
export function isExcluded(view: Nodes, task: NormalizedTask, service: NormalizedService): boolean {
  const node = view.nodes.get(task.nodeId);
  return node !== undefined && !meetsPlacement(node, service.spec.task.placement);
}
