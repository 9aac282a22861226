// Finds the services that follow each other (Placement.follows), and the tasks that a follower must run beside.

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
export function followedBy(tx: ReadTx, { spec }: NormalizedTask): readonly Followed[] {
  return spec.placement.follows.flatMap((name) => {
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
  if (service.spec.task.placement.follows.length + tx.services.byFollowed(service.spec.name).length === 0) return [];
  const found = new Map([[service.id, service]]);
  // A map's iteration includes the entries that are added meanwhile.
  for (const { spec } of found.values()) {
    const followed = spec.task.placement.follows.flatMap((name) => liveServiceNamed(tx, name) ?? []);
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
