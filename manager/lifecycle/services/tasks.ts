// Lists tasks with Docker's filters, and resolves a task name or ID.

import { invalid } from "../../../proto/base/errors.ts";
import type { Filter, ListRequest, ListTasksResponse, RefRequest } from "../../../proto/gen/control.ts";
import { Task } from "../../../proto/gen/objects.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, taskStateName, wantsToRun } from "../../../proto/model/task/state.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type FilterTable, byLabels, compileFilters, filterValues } from "../../../proto/model/filters.ts";
import { findNode } from "../nodes/nodes.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import { resolve } from "../../mechanisms/calls/resolve.ts";
import { findService } from "./services.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { compareText } from "../../../proto/base/text.ts";

export function* listTasks(view: ReadTx, { filters }: ListRequest): Generator<ListTasksResponse> {
  const holds = compileFilters(filters, taskFilters(view));
  const found = candidates(view, filters).filter(holds);
  for (const tasks of paginate(found.sort(byServiceSlotAge), Task)) yield { tasks: [...tasks] };
}

/** Uses the service or node index when a filter allows it, to avoid scanning a large cluster. */
function candidates(view: ReadTx, filters: readonly Filter[]): NormalizedTask[] {
  const services = new Set(filterValues(filters, "service").map((ref) => findService(view, ref).id));
  if (services.size > 0) return [...services].flatMap((id) => view.tasks.byService(id));
  const nodes = new Set(filterValues(filters, "node").map((ref) => findNode(view, ref).id));
  if (nodes.size > 0) return [...nodes].flatMap((id) => view.tasks.byNode(id));
  return [...view.tasks.all()];
}

export function getTask(view: ReadTx, { ref }: RefRequest): Task {
  return findTask(view, ref);
}

/**
 * Finds a task by ID, ID prefix, "web.1.<id>" or "web.1". Within a slot it prefers the running task, then the one that
 * should run, then the newest. Throws NotFound or InvalidArgument.
 */
export function findTask(view: ReadTx, ref: string): NormalizedTask {
  const inSlot = [...view.tasks.all()].filter((task) => taskName(task) === ref);
  const [chosen] = inSlot.sort((a, b) => liveliness(b) - liveliness(a) || b.meta.createdAtMs - a.meta.createdAtMs);
  if (chosen !== undefined) return chosen;
  return resolve(ref, {
    noun: "task",
    byId: (id) => view.tasks.get(id),
    all: () => view.tasks.all(),
    byName: (name) => view.tasks.all().filter((task) => `${taskName(task)}.${task.id}` === name),
  });
}

function liveliness(task: NormalizedTask): number {
  if (!wantsToRun(task.desiredState)) return task.status.state === TaskState.RUNNING ? 1 : 0;
  return task.status.state === TaskState.RUNNING ? 3 : 2;
}

function byServiceSlotAge(a: NormalizedTask, b: NormalizedTask): number {
  return (
    compareText(a.serviceName, b.serviceName) ||
    a.slot - b.slot ||
    (a.slot === 0 ? compareText(a.nodeId, b.nodeId) : 0) ||
    b.meta.createdAtMs - a.meta.createdAtMs ||
    compareText(a.id, b.id)
  );
}

const STATE_NAMES: ReadonlyMap<string, TaskState> = new Map(
  Object.values(TaskState).map((state) => [taskStateName(state), state]),
);

function taskFilters(view: ReadTx): FilterTable<NormalizedTask> {
  return {
    id: (value) => (task) => task.id.startsWith(value),
    name: (value) => (task) => `${taskName(task)}.${task.id}`.startsWith(value),
    label: byLabels(({ serviceLabels }) => serviceLabels),
    service: (value) => {
      const { id } = findService(view, value);
      return (task) => task.serviceId === id;
    },
    node: (value) => {
      const { id } = findNode(view, value);
      return (task) => task.nodeId === id;
    },
    "desired-state": (value) => {
      const state = STATE_NAMES.get(value.toLowerCase());
      if (state === undefined)
        throw invalid(`invalid desired-state filter: '${value}': it must be one of running, shutdown, accepted`);
      return (task) => task.desiredState === state;
    },
  };
}
