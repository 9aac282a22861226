// Puts tasks that have no node yet through the scheduler's filters, so that data goes only where its tasks can follow.

import { Task } from "../../../../proto/gen/objects.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import { type NormalizedService, type NormalizedTask, normalizeTask } from "../../../../proto/model/objects.ts";
import { routeTargetsOf } from "../../../../proto/model/routes/targets.ts";
import { isJob, replicasOf } from "../../../../proto/model/service/mode.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import { hasSingleCopy, isSingleReplica } from "../../../../proto/model/volume/storage.ts";
import { filtersFor } from "../../placement/filters.ts";
import { partnersOf } from "../../placement/followers.ts";
import type { NodeLoad } from "../../placement/node-load.ts";
import { placementRequestOf } from "../../placement/request.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { nextTaskOf } from "../uses.ts";

export interface ServiceSlot {
  readonly service: NormalizedService;
  readonly slot: number;
}

/** Maximum slots of one service for which a node must have room. */
const SLOTS_MAX = 50;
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
    ports: service.endpoint?.ports ?? service.spec.endpoint.ports,
    desiredState: TaskState.RUNNING,
    status: { ...BLANK.status, state: TaskState.ASSIGNED },
  };
}

/** The service's slots. Slot 1 stands for a single replica or a job. */
export function slotsOf(tx: ReadTx, service: NormalizedService): readonly ServiceSlot[] {
  if (hasOneSlot(service)) return [{ service, slot: 1 }];
  const desired = tx.tasks.byService(service.id).filter(({ desiredState }) => wantsToRun(desiredState));
  const slots = new Set(desired.map(({ slot }) => slot));
  for (let slot = 1; slots.size < Math.min(SLOTS_MAX, replicasOf(service.spec) || 1); slot += 1) slots.add(slot);
  return [...slots].slice(0, SLOTS_MAX).map((slot) => ({ service, slot }));
}

export function hasOneSlot({ spec }: NormalizedService): boolean {
  return isSingleReplica(spec) || isJob(spec);
}

/** Adds the slots that cannot run apart from these: other replicas on a single copy, followers and what they follow. */
export function withPartners(tx: ReadTx, users: readonly ServiceSlot[]): readonly ServiceSlot[] {
  const slots = users.flatMap((user) => [
    ...(hasSingleCopy(user.service.spec) ? slotsOf(tx, user.service) : [user]),
    ...partnersOf(tx, user.service).flatMap((partner) => slotsOf(tx, partner)),
  ]);
  return distinctSlots(slots);
}

export function distinctSlots(slots: readonly ServiceSlot[]): readonly ServiceSlot[] {
  return [...new Map(slots.map((each) => [`${each.service.id}.${each.slot}`, each])).values()];
}

/** A single replica or a job can have any slot number. */
export function tasksOfSlot(tx: ReadTx, { service, slot }: ServiceSlot): readonly NormalizedTask[] {
  if (hasOneSlot(service) && slot === 1) return tx.tasks.byService(service.id);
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
