// Ranks the nodes for a task whose own data leaves it a choice, so that the tasks linked to it can join it there.

import { isJob } from "../../../../proto/model/service/mode.ts";
import { mountsAny } from "../../../../proto/model/volume/storage.ts";
import { acceptsAll, capabilityFilters } from "../../placement/filters.ts";
import { requiredLimits } from "../../placement/limits.ts";
import { isDesired } from "../../placement/followers.ts";
import { NodeLoad } from "../../placement/node-load.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { readPathFilters } from "../host-paths/read-paths.ts";
import { needsOf } from "../placement/rule.ts";
import { type ServiceSlot, plannedTask, tasksOfSlot } from "../placement/slots.ts";
import { requirementsOf, satisfies } from "../requirements.ts";
import { hasStarted, nextTaskOf, usesOf } from "../uses.ts";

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
    const task = plannedTask(other, "");
    const filters = [
      ...capabilityFilters(task, needsOf(tx, other.service), requiredLimits(tx, task)),
      ...readPathFilters(tx, other.service.spec),
    ];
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
