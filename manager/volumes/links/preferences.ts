// Ranks the nodes for a task that its own data leaves a choice, so that the tasks linked to it can join it there.

import { isFixedPort } from "../../../proto/model/network/port.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { mountsAny } from "../../../proto/model/volume/storage.ts";
import { withArrivals } from "../../placement/arrivals.ts";
import { acceptsAll, capabilityFilters } from "../../placement/filters.ts";
import { isDesired } from "../../placement/followers.ts";
import { NodeLoad } from "../../placement/node-load.ts";
import type { ReadTx } from "../../store/tx.ts";
import { needsOf } from "../placement/rule.ts";
import { type ServiceSlot, needsTask, plannedTask, tasksOfSlot, whyNoRoom } from "../placement/slots.ts";
import { requirementsOf, satisfies } from "../requirements.ts";
import { hasStarted, nextTaskOf, usesOf } from "../uses.ts";
import { linkedSlots } from "./group.ts";
import { TaskState } from "../../../proto/model/task/state.ts";

export type Preference = (load: NodeLoad) => boolean;

/** Each preference narrows the choice, unless it would leave no node. */
export function narrowed<T>(nodes: readonly T[], preferences: readonly ((node: T) => boolean)[]): readonly T[] {
  return preferences.reduce((left, prefers) => {
    const best = left.length > 1 ? left.filter(prefers) : left;
    return best.length > 0 ? best : left;
  }, nodes);
}

/** Prefers the nodes that have the data of `others`, then those that can run them, then those that do. */
export function towards(tx: ReadTx, others: readonly ServiceSlot[]): readonly Preference[] {
  const data = others.map(({ service, slot }): Preference => {
    const requirements = requirementsOf(tx, service, nextTaskOf(service, slot));
    return ({ node }) => satisfies(requirements, node.id);
  });
  const abilities = others.map((other): Preference => {
    const filters = capabilityFilters(plannedTask(other, ""), needsOf(tx, other.service));
    return ({ node }) => acceptsAll(filters, new NodeLoad(node, []));
  });
  return [...data, ...abilities, ...others.map((other) => onOneOf(nodeIdsOf(tx, other)))];
}

export function onOneOf(nodeIds: readonly string[]): Preference {
  return ({ node }) => nodeIds.includes(node.id);
}

/** Where the slot runs or, for a job, last ran with its volumes. The node may have yet to report what a job wrote. */
export function nodeIdsOf(tx: ReadTx, { service, slot }: ServiceSlot): readonly string[] {
  const tasks = tasksOfSlot(tx, { service, slot }).filter(({ nodeId }) => nodeId !== "");
  const desired = tasks.filter(isDesired);
  if (desired.length > 0 || !isJob(service.spec)) return desired.map(({ nodeId }) => nodeId);
  const names = usesOf(service, nextTaskOf(service, slot)).map(({ name }) => name);
  return tasks
    .filter((task) => hasStarted(task) && mountsAny(task, names))
    .sort((a, b) => b.meta.createdAtMs - a.meta.createdAtMs)
    .slice(0, 1)
    .map(({ nodeId }) => nodeId);
}

/** Prefers room for the whole group, or else for all but its jobs, beside the tasks that other groups still expect. */
export function withRoom(
  tx: ReadTx,
  task: NormalizedTask,
  { others, upcoming }: { readonly others: readonly ServiceSlot[]; readonly upcoming: readonly NormalizedService[] },
): readonly Preference[] {
  const claiming = others.filter(({ service }) => claimsRoom(service));
  const ids = new Set([task.serviceId, ...others.map(({ service }) => service.id)]);
  const expected = upcoming
    .filter(
      (service) =>
        mayHaveLinks(service) &&
        claimsRoom(service) &&
        !ids.has(service.id) &&
        tx.tasks.byService(service.id).every(({ nodeId }) => nodeId === ""),
    )
    .flatMap((service) => {
      const group = linkedSlots(tx, { service, slot: 1 }, upcoming);
      const [nodeId] = group.flatMap((each) => nodeIdsOf(tx, each));
      const own = group.filter((each) => each.service === service);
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

function mayHaveLinks({ spec: { task } }: NormalizedService): boolean {
  return task.container.mounts.length + task.placement.follows.length > 0;
}

export function claimsRoom({ spec: { endpoint, task } }: NormalizedService): boolean {
  const { generic, memoryBytes, nanoCpus } = task.reservations;
  return memoryBytes + nanoCpus + generic.length > 0 || endpoint.ports.some(isFixedPort);
}
