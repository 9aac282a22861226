// Finds the services that follow each other (Placement.follows and beside), and the tasks that a follower must join.

import { followedNames } from "../../../proto/model/service/placement.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export interface Followed {
  readonly name: string;
  /** Its tasks that have a node. One counts until its successor starts. */
  readonly placed: readonly NormalizedTask[];
  readonly pending: readonly NormalizedTask[];
}

/** Leaves out services that have no task to follow, such as a finished job. */
export function followedBy(tx: ReadTx, { serviceId, serviceName, spec }: NormalizedTask): readonly Followed[] {
  // A task outlives changes of `beside`, so its own spec may be out of date.
  const { beside } = (tx.services.get(serviceId)?.spec.task ?? spec).placement;
  return followedNames(serviceName, { follows: spec.placement.follows, beside }).flatMap((name) => {
    const all = tx.tasks.byService(liveServiceNamed(tx, name)?.id ?? name);
    const tasks = all.filter(isDesired);
    // A move's placeholder is about to be replaced with a real task.
    if (tasks.length === 0 && !all.some((task) => isPlaceholder(task) && wantsToRun(task.desiredState))) return [];
    const replaced = new Set(tasks.flatMap((task) => (task.status.state >= TaskState.STARTING ? task.replaces : [])));
    const placed = tasks.filter(({ id, nodeId }) => nodeId !== "" && !replaced.has(id));
    return [{ name, placed, pending: tasks.filter(({ nodeId }) => nodeId === "") }];
  });
}

export function isDesired(task: NormalizedTask): boolean {
  return wantsToRun(task.desiredState) && !isTerminal(task.status.state) && !isPlaceholder(task);
}

/** The services that it follows or that follow it, directly or through others. */
export function partnersOf(tx: ReadTx, service: NormalizedService): readonly NormalizedService[] {
  const { name: own, task } = service.spec;
  if (followedNames(own, task.placement).length + tx.services.byFollowed(own).length === 0) return [];
  const found = new Map([[service.id, service]]);
  // A map's iteration includes the entries that are added meanwhile.
  for (const { spec } of found.values()) {
    const followed = followedNames(spec.name, spec.task.placement).flatMap((name) => liveServiceNamed(tx, name) ?? []);
    for (const other of [...followed, ...tx.services.byFollowed(spec.name)]) found.set(other.id, other);
  }
  return [...found.values()].slice(1);
}

/** Whether the task is beside a followed task that has yet to take over from one on another node. */
export function isAheadOfFollowed(tx: ReadTx, task: NormalizedTask): boolean {
  return followedBy(tx, task).some(({ placed }) =>
    placed.some(
      ({ nodeId, replaces }) =>
        nodeId === task.nodeId && placed.some((old) => old.id === replaces && old.nodeId !== nodeId),
    ),
  );
}
