// A task's display name: "web.1", or "web.<node id>" in global modes.

import type { Task } from "../../gen/objects.ts";

export function taskName(task: Pick<Task, "serviceName" | "slot" | "nodeId">): string {
  return `${task.serviceName}.${task.slot === 0 ? task.nodeId : task.slot}`;
}
