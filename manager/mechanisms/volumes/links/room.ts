// Checks that a node has the resources and host ports for a task and for the linked tasks that will join it.

import { isFixedPort } from "../../../../proto/model/network/port.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { failoverGroupsOf } from "../../../../proto/model/volume/failover-group.ts";
import { withArrivals } from "../../placement/arrivals.ts";
import { isDesired } from "../../placement/followers.ts";
import type { NodeLoad } from "../../placement/node-load.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type ServiceSlot, needsTask, plannedTask, tasksOfSlot, whyNoRoom } from "../placement/slots.ts";
import { linkedSlots } from "./group.ts";
import { type Preference, nodeIdsOf } from "./preferences.ts";

/** Maximum services of a deployment for which others leave room. */
const EXPECTED_MAX = 20;

/** Prefers room for the whole group, or else for all but its jobs, beside the tasks that other groups still expect. */
export function withRoom(
  tx: ReadTx,
  task: NormalizedTask,
  { others, upcoming }: { readonly others: readonly ServiceSlot[]; readonly upcoming: readonly NormalizedService[] },
): readonly Preference[] {
  const claiming = others.filter(({ service }) => claimsRoom(service));
  const ids = new Set([task.serviceId, ...others.map(({ service }) => service.id)]);
  const unplaced = upcoming
    .filter(
      (service) =>
        !ids.has(service.id) &&
        claimsRoom(service) &&
        hasLinks(tx, service) &&
        tx.tasks.byService(service.id).every(({ nodeId }) => nodeId === ""),
    )
    .slice(0, EXPECTED_MAX);
  const found = new Set<string>();
  const expected = unplaced.flatMap((service) => {
    if (found.has(service.id)) return [];
    const group = linkedSlots(tx, { service, slot: 1 }, upcoming);
    for (const each of group) found.add(each.service.id);
    const [nodeId] = group.flatMap((each) => nodeIdsOf(tx, each));
    const own = group.filter((each) => unplaced.includes(each.service));
    return nodeId === undefined ? [] : own.map((each) => plannedTask(each, nodeId));
  });
  if (claiming.length + expected.length === 0) return [];
  const services = claiming.filter((each) => !isJob(each.service.spec) && needsTask(tx, each));
  return [claiming, services].map((slots) => (load) => {
    const arrivals = expected.filter(({ nodeId }) => nodeId === load.node.id);
    return withArrivals(load, arrivals, () => whyCannotJoin(tx, load, { task, slots }) === undefined);
  });
}

/** Says why the node cannot take the task together with those of the slots that are not there yet. */
export function whyCannotJoin(
  tx: ReadTx,
  load: NodeLoad,
  { task, slots }: { readonly task: NormalizedTask; readonly slots: readonly ServiceSlot[] },
): string | undefined {
  const nodeId = load.node.id;
  const absent = slots.filter((each) => !tasksOfSlot(tx, each).some((one) => one.nodeId === nodeId && isDesired(one)));
  const own = { ...task, id: "", nodeId, status: { ...task.status, state: TaskState.ASSIGNED } };
  return whyNoRoom(tx, load, [...absent.map((each) => plannedTask(each, nodeId)), own]);
}

function hasLinks(tx: ReadTx, { id, spec }: NormalizedService): boolean {
  const { task } = spec;
  if (failoverGroupsOf(spec).length > 0) return true;
  const users = task.container.mounts.flatMap(({ source }) => tx.services.byVolume(source));
  return (
    task.placement.follows.length > 0 || task.placement.beside !== undefined || users.some((user) => user.id !== id)
  );
}

export function claimsRoom({ spec: { endpoint, task } }: NormalizedService): boolean {
  const { generic, memoryBytes, nanoCpus } = task.reservations;
  return memoryBytes + nanoCpus + generic.length > 0 || endpoint.ports.some(isFixedPort);
}
