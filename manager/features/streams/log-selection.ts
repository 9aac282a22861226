// Selects the tasks of a logs request, from the store and, for tasks that were removed, from Redis.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { LogsRequest } from "../../../proto/gen/control.ts";
import { REDIS_DRIVER } from "../../../proto/model/task/log-driver.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import type { LoggedTask } from "../../../proto/model/redis/logs.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { serviceLabelsOf } from "../../persistence/store/lookups.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { RedisLogs, ListedTask } from "./redis/logs.ts";
import { findService } from "../../lifecycle/services/services.ts";
import { findTask } from "../../lifecycle/services/tasks.ts";
import { checkList, fieldError } from "../../mechanisms/validation/fields.ts";

const TASK_REFS_MAX = 1_000;

export interface LogSelection {
  readonly now: () => readonly NormalizedTask[];
  /** Whether the request covers this task. */
  readonly includes: (task: NormalizedTask) => boolean;
  /** True once no more tasks can be added. */
  readonly isOver: () => boolean;
  /** The service name, if the service logs to Redis. */
  readonly archivedAs?: string | undefined;
  /** The tasks that Redis lists, which may be in the store too. */
  readonly listed?: readonly ListedTask[];
}

/** Limits a caller to the logs of some tasks. */
export interface LogAccess {
  /** Throws unless the caller may read the logs of an object with these service labels. */
  readonly require: (labels: Readonly<Record<string, string>>) => void;
  readonly allows: (task: NormalizedTask) => boolean;
  readonly allowsListed: (task: LoggedTask) => boolean;
}

interface SelectionDeps {
  readonly store: Store;
  readonly logAccess?: LogAccess | undefined;
}

export async function selectLogTasks(
  deps: SelectionDeps,
  request: LogsRequest,
  archived: RedisLogs,
): Promise<LogSelection> {
  const { allows = () => true } = deps.logAccess ?? {};
  const { now, includes, ...rest } = await selectAll(deps, request, archived);
  return { ...rest, now: () => now().filter(allows), includes: (task) => includes(task) && allows(task) };
}

async function selectAll(deps: SelectionDeps, request: LogsRequest, archived: RedisLogs): Promise<LogSelection> {
  let wanted: LogSelection;
  try {
    wanted = inStore(deps, request);
  } catch (error) {
    if (!isSwarmError(error, "NotFound") || request.serviceRef === "") throw error;
    const listed = await archived.tasksCalled(request.serviceRef);
    if (listed[0] === undefined) throw error;
    await archived.reportLosses(listed[0].serviceName);
    return { now: () => [], includes: () => false, isOver: () => true, listed };
  }
  // A tail without a start time skips the tasks that only Redis knows. The tail applies per task, so those of a week's
  // old tasks would bury the recent lines.
  if (wanted.archivedAs === undefined || (request.tail !== undefined && request.sinceMs === 0)) return wanted;
  await archived.reportLosses(wanted.archivedAs);
  return { ...wanted, listed: await archived.tasksOf(wanted.archivedAs) };
}

function inStore({ logAccess, store }: SelectionDeps, request: LogsRequest): LogSelection {
  if (!request.stdout && !request.stderr) throw fieldError("stdout", "logs need stdout, stderr or both");
  if ((request.serviceRef === "") === (request.taskRefs.length === 0))
    throw fieldError("service_ref", "specify either a service or a list of tasks");
  const view = store.view();
  if (request.serviceRef !== "") {
    const { id, spec } = findService(view, request.serviceRef);
    logAccess?.require(spec.labels);
    return {
      archivedAs: [{ spec: spec.task }, ...view.tasks.byService(id)].some(logsToRedis) ? spec.name : undefined,
      now: () => [...store.view().tasks.byService(id)].filter(hasLogs),
      includes: (task) => task.serviceId === id,
      isOver: () => store.view().services.get(id) === undefined,
    };
  }
  checkList({ path: "task_refs", value: request.taskRefs }, TASK_REFS_MAX, () => undefined);
  const tasks = request.taskRefs.map((ref) => findTask(view, ref));
  for (const task of tasks) logAccess?.require(serviceLabelsOf(view, task));
  const ids = new Set(tasks.map(({ id }) => id));
  const found = (): NormalizedTask[] => [...ids].flatMap((id) => store.view().tasks.get(id) ?? []);
  return {
    now: () => found().filter(hasLogs),
    includes: (task) => ids.has(task.id),
    isOver: () => found().every((task) => hasLogs(task)),
  };
}

/** Whether the task was started, so that its node has its output. */
export function hasLogs(task: NormalizedTask): boolean {
  const { state } = task.status;
  return task.nodeId !== "" && state >= TaskState.STARTING && state !== TaskState.REJECTED;
}

export function logsToRedis({ spec }: Pick<NormalizedTask, "spec">): boolean {
  return spec.container.logDriver === REDIS_DRIVER;
}
