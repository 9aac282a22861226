// A task's display name: "web.1", or "web.<node id>" in global modes.

import type { Task } from "../../gen/objects.ts";

export function taskName(task: Pick<Task, "serviceName" | "slot" | "nodeId">): string {
  return `${task.serviceName}.${slotLabel(task)}`;
}

/** The slot's label in task names and `failed_slots`. */
export function slotLabel({ slot, nodeId }: Pick<Task, "slot" | "nodeId">): string {
  return slot === 0 ? nodeId : String(slot);
}
