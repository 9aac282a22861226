// Remembers tasks whose logs were recently served from Redis. The Docker CLI inspects each line's task to get its slot
// and aborts if one is not found, so tasks that are no longer in the store are served from here.

import { BoundedMap } from "../../../../proto/base/bounded-map.ts";
import type { TaskLogLine } from "../../../../proto/gen/control.ts";
import { Task } from "../../../../proto/gen/objects.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";

const TASKS_MAX = 20_000;
/** Least recently used first. */
const tasks = new BoundedMap<string, Pick<Task, "serviceId" | "nodeId" | "slot"> & { readonly atMs: number }>(
  TASKS_MAX,
);

export function noteLoggedTask({ line, nodeId, origin, taskId }: TaskLogLine, serviceId: string): void {
  if (origin === undefined) return;
  tasks.set(taskId, { serviceId, nodeId, slot: origin.slot, atMs: Math.floor((line?.atUs ?? 0) / 1_000) });
}

/** Uses the time of the task's last line, because the Docker CLI cannot parse a task without timestamps. */
export function loggedTask(id: string): Task | undefined {
  const known = tasks.get(id);
  if (known === undefined) return undefined;
  const { atMs, ...identity } = known;
  const meta = { createdAtMs: atMs, updatedAtMs: atMs };
  return Task.create({
    ...identity,
    id,
    meta,
    desiredState: TaskState.REMOVE,
    status: { state: TaskState.REMOVE, atMs },
  });
}
