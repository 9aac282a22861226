// Puts tasks that have no node yet through the scheduler's filters, so that data goes only where its tasks can follow.

import { Task } from "../../../proto/gen/objects.ts";
import { nodeName } from "../../../proto/model/node.ts";
import { type NormalizedService, type NormalizedTask, normalizeTask } from "../../../proto/model/objects.ts";
import { routeTargetsOf } from "../../../proto/model/routes/targets.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { isSingleReplica } from "../../../proto/model/volume/storage.ts";
import { filtersFor } from "../../placement/filters.ts";
import type { NodeLoad } from "../../placement/node-load.ts";
import { placementRequestOf } from "../../placement/request.ts";
import type { ReadTx } from "../../store/tx.ts";
import { nextTaskOf } from "../uses.ts";

export interface ServiceSlot {
  readonly service: NormalizedService;
  readonly slot: number;
}

const BLANK = normalizeTask(Task.create());

/** The slot's next task as it would be on the node. It is never stored. */
export function plannedTask({ service, slot }: ServiceSlot, nodeId: string): NormalizedTask {
  return {
    ...BLANK,
    ...nextTaskOf(service, slot),
    id: `${service.id}.${slot}`,
    nodeId,
    specVersion: service.specVersion,
    routeTargets: routeTargetsOf(service.spec),
    ports: service.endpoint?.ports ?? [],
    desiredState: TaskState.RUNNING,
    status: { ...BLANK.status, state: TaskState.ASSIGNED },
  };
}

/** A single replica can have any slot number. */
export function tasksOfSlot(tx: ReadTx, { service, slot }: ServiceSlot): readonly NormalizedTask[] {
  if (isSingleReplica(service.spec) && slot === 1) return tx.tasks.byService(service.id);
  return tx.tasks.bySlot({ serviceId: service.id, slot, nodeId: "" });
}

/** False if the service was scaled below this slot. */
export function needsTask(tx: ReadTx, user: ServiceSlot): boolean {
  if (user.slot <= (replicasOf(user.service.spec) ?? 0)) return true;
  return tasksOfSlot(tx, user).some(({ desiredState }) => wantsToRun(desiredState));
}

/** Checks each task as if the others were already there. Leaves `load` as it was. */
export function whyNoRoom(tx: ReadTx, load: NodeLoad, tasks: readonly NormalizedTask[]): string | undefined {
  for (const task of tasks) load.put(task);
  const reasons = tasks.flatMap((task) => {
    load.drop(task.id);
    const found = filtersFor(placementRequestOf(tx, task)).flatMap((filter) => filter.refusals(load));
    load.put(task);
    return found.map(
      ({ message, remedy }) =>
        `node ${nodeName(load.node)} cannot run service ${task.serviceName} (${message}): ${remedy}`,
    );
  });
  for (const { id } of tasks) load.drop(id);
  return reasons[0];
}
