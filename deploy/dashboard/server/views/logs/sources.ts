// Finds and names the tasks whose logs a page shows.

import { invalid } from "../../../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../../../proto/base/sanitize.ts";
import type { TaskLogLine } from "../../../../../proto/gen/control.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { taskName } from "../../../../../proto/model/task/name.ts";
import { isTerminal } from "../../../../../proto/model/task/state.ts";
import type { LogsTarget } from "../../../../client/queries/log-search.ts";
import type { LogStreams, LogViews } from "../../../api/logs.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";
import type { ViewContext } from "../../handlers.ts";
import { taskRow } from "../task-row.ts";

const SERVICES_MAX = 100;
const OPTIONS_MAX = 200;
/** Enough of an ID to distinguish the tasks of one slot. */
const ID_LENGTH = 6;

function parseServices(list = ""): readonly string[] {
  const names = [...new Set(list.split(","))].filter((name) => name !== "");
  if (names.length <= SERVICES_MAX) return names;
  throw invalid(`cannot merge the logs of ${names.length} services: the maximum is ${SERVICES_MAX}; open one service`);
}

export function targetsOf({ services, task = "" }: Partial<LogStreams["logs"]["params"]>): readonly LogsTarget[] {
  if (task !== "") return [{ serviceRef: "", taskRefs: [task] }];
  const names = parseServices(services);
  if (names.length === 0) throw invalid("logs need a task or a service");
  return names.map((serviceRef) => ({ serviceRef, taskRefs: [] }));
}

export function scheduledTasksOf(snapshot: Snapshot, names: readonly string[]): readonly NormalizedTask[] {
  return [...snapshot.services.values()]
    .filter(({ spec }) => names.includes(spec.name))
    .flatMap(({ id }) => snapshot.tasksOf(id))
    .filter(({ nodeId }) => nodeId !== "");
}

/** Such as "web.1.abcdef@m1", like the prefix of `service logs`. */
export function sourceOf(snapshot: Snapshot, { nodeId, origin, taskId }: TaskLogLine): string {
  const id = taskId.slice(0, ID_LENGTH);
  const task = snapshot.tasks.get(taskId);
  if (task === undefined)
    return origin === undefined ? id : sanitizeLine(`${taskName({ ...origin, nodeId })}.${id}@${origin.nodeName}`);
  const { name, node } = taskRow(snapshot, task);
  return sanitizeLine(task.slot === 0 ? `${name}.${id}` : `${name}.${id}@${node}`);
}

export function logTasks(
  { snapshot }: ViewContext,
  { services }: { readonly services?: string },
): LogViews["logTasks"]["value"] {
  const all = scheduledTasksOf(snapshot, parseServices(services)).toSorted(
    (a, b) =>
      Number(isTerminal(a.status.state)) - Number(isTerminal(b.status.state)) ||
      a.serviceName.localeCompare(b.serviceName) ||
      a.slot - b.slot ||
      b.meta.createdAtMs - a.meta.createdAtMs,
  );
  const tasks = all.slice(0, OPTIONS_MAX).map((task) => {
    const source = sourceOf(snapshot, { taskId: task.id, nodeId: task.nodeId, line: undefined });
    return { id: task.id, label: `${source} (${taskRow(snapshot, task).status.label.toLowerCase()})` };
  });
  return { tasks, more: all.length - tasks.length };
}
