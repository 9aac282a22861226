// Chooses the task that gets forwarded connections.

import { notFound, unlessCode } from "../../../../proto/base/errors.ts";
import { type NormalizedTask, normalizeTask } from "../../../../proto/model/objects.ts";
import { awaitsPorts } from "../../../../proto/model/routes/closed-ports.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { OperationClient } from "../../operation.ts";

/** Keeps the current task while it runs. Throws NotFound once the service has been removed. */
export type ChooseTask = (currentId?: string) => Promise<NormalizedTask | undefined>;

/** A service stands for any of its tasks, and a task for its slot. */
export async function findTarget(
  client: Pick<OperationClient, "control" | "signal">,
  ref: string,
): Promise<ChooseTask> {
  const options = { signal: client.signal };
  const control = await client.control();
  const getTask = (taskRef: string): Promise<NormalizedTask | undefined> =>
    control.getTask({ ref: taskRef }, options).then(normalizeTask, unlessCode("NotFound"));
  const service = await control.getService({ ref }, options).catch(unlessCode("NotFound"));
  const named = service === undefined ? await getTask(ref) : undefined;
  const serviceId = service?.id ?? named?.serviceId;
  if (serviceId === undefined) throw notFound(`no such service or task: ${ref}`);
  return async (currentId = named?.id) => {
    const current = currentId === undefined ? undefined : await getTask(currentId);
    if (current !== undefined && isUsable(current)) return current;
    const filters = [{ key: "service", values: [serviceId] }];
    const page = await collectPages(control.listTasks({ filters }, options)).catch(unlessCode("NotFound"));
    if (page === undefined) throw notFound(`service ${named?.serviceName ?? ref} was removed`);
    const usable = page.tasks
      .map(normalizeTask)
      .filter((task) => isUsable(task) && (named === undefined || taskName(task) === taskName(named)));
    return usable.find((task) => !awaitsPorts(task)) ?? usable[0];
  };
}

function isUsable(task: NormalizedTask): boolean {
  return wantsToRun(task.desiredState) && (task.status.state === TaskState.RUNNING || awaitsPorts(task));
}
