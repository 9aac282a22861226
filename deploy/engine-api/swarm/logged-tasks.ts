// Tasks whose lines were lately sent from Redis. Docker's command inspects the task of each line for its slot and gives up at one
// that is not found, so those that the store has forgotten are answered from here.

import type { TaskLogLine } from "../../../proto/gen/control.ts";
import { Task } from "../../../proto/gen/objects.ts";
import { TaskState } from "../../../proto/model/task-state.ts";

const TASKS_MAX = 20_000;
/** The one that was sent longest ago stands first. */
const tasks = new Map<string, Pick<Task, "serviceId" | "nodeId" | "slot"> & { readonly atMs: number }>();

export function noteLoggedTask({ line, nodeId, origin, taskId }: TaskLogLine, serviceId: string): void {
  if (origin === undefined) return;
  tasks.delete(taskId);
  tasks.set(taskId, { serviceId, nodeId, slot: origin.slot, atMs: Math.floor((line?.atUs ?? 0) / 1_000) });
  if (tasks.size > TASKS_MAX) tasks.delete(tasks.keys().next().value ?? "");
}

/** Its times are that of its last line: the command cannot read a task without any. */
export function loggedTask(id: string): Task | undefined {
  const known = tasks.get(id);
  if (known === undefined) return undefined;
  const { atMs, ...place } = known;
  const meta = { createdAtMs: atMs, updatedAtMs: atMs };
  return Task.create({ ...place, id, meta, desiredState: TaskState.REMOVE, status: { state: TaskState.REMOVE, atMs } });
}
