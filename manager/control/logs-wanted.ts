// The tasks whose logs a request means: those of the store, and those that only the Archive still knows.

import { isSwarmError } from "../../proto/base/errors.ts";
import type { LogsRequest } from "../../proto/gen/control.ts";
import { REDIS_DRIVER } from "../../proto/model/log-driver.ts";
import type { WholeTask } from "../../proto/model/objects.ts";
import { TaskState } from "../../proto/model/task-state.ts";
import type { Store } from "../store/store.ts";
import type { ArchivedLogs, ListedTask } from "./archived/logs.ts";
import { findService } from "./services.ts";
import { findTask } from "./tasks.ts";
import { checkList, refused } from "./validate.ts";

const TASK_REFS_MAX = 1_000;

export interface Wanted {
  readonly now: () => readonly WholeTask[];
  /** Of one task, should it have logs: is it among those asked for? */
  readonly includes: (task: WholeTask) => boolean;
  /** No task will be added. */
  readonly isOver: () => boolean;
  /** Name of the service, where it logs to Redis. */
  readonly archivedAs?: string | undefined;
  /** What the Archive lists; the store may have them too. */
  readonly listed?: readonly ListedTask[];
}

export async function wantedTasks(store: Store, request: LogsRequest, archived: ArchivedLogs): Promise<Wanted> {
  let wanted: Wanted;
  try {
    wanted = inStore(store, request);
  } catch (error) {
    if (!isSwarmError(error, "NotFound") || request.serviceRef === "") throw error;
    const listed = await archived.tasksCalled(request.serviceRef);
    if (listed[0] === undefined) throw error;
    await archived.tellLosses(listed[0].serviceName);
    return { now: () => [], includes: () => false, isOver: () => true, listed };
  }
  // A tail is each task's: that of a week's tasks would bury what was asked for.
  if (wanted.archivedAs === undefined || (request.tail !== undefined && request.sinceMs === 0)) return wanted;
  await archived.tellLosses(wanted.archivedAs);
  return { ...wanted, listed: await archived.tasksOf(wanted.archivedAs) };
}

function inStore(store: Store, request: LogsRequest): Wanted {
  if (!request.stdout && !request.stderr) throw refused("stdout", "logs need stdout, stderr or both");
  if ((request.serviceRef === "") === (request.taskRefs.length === 0))
    throw refused("service_ref", "logs are of one service or of named tasks");
  const view = store.view();
  if (request.serviceRef !== "") {
    const { id, spec } = findService(view, request.serviceRef);
    return {
      archivedAs: [{ spec: spec.task }, ...view.tasks.byService(id)].some(isArchived) ? spec.name : undefined,
      now: () => [...store.view().tasks.byService(id)].filter(hasLogs),
      includes: (task) => task.serviceId === id,
      isOver: () => store.view().services.get(id) === undefined,
    };
  }
  checkList({ path: "task_refs", value: request.taskRefs }, TASK_REFS_MAX, () => undefined);
  const ids = new Set(request.taskRefs.map((ref) => findTask(view, ref).id));
  const found = (): WholeTask[] => [...ids].flatMap((id) => store.view().tasks.get(id) ?? []);
  return {
    now: () => found().filter(hasLogs),
    includes: (task) => ids.has(task.id),
    isOver: () => found().every((task) => hasLogs(task)),
  };
}

/** It was started, so its node holds what it said. */
export function hasLogs(task: WholeTask): boolean {
  const { state } = task.status;
  return task.nodeId !== "" && state >= TaskState.STARTING && state !== TaskState.REJECTED;
}

export function isArchived({ spec }: Pick<WholeTask, "spec">): boolean {
  return spec.container.logDriver === REDIS_DRIVER;
}
