// How tasks are moved from one node to another (drain, rebalance): whether the new one starts first, and how many are to run meanwhile.
// Pure; the orchestrator goes by it, the command shows it.

import { UpdateConfig_Order } from "../gen/specs.ts";
import type { WholeServiceSpec } from "./objects.ts";
import { replicasOf } from "./service-mode.ts";
import { hasExclusiveData } from "./storage.ts";
import { planOf } from "./update-plan.ts";

/** Task.cause of the tasks that take the place of those of a drained node, and of those that are moved for the balance. */
export const DRAIN_CAUSE = "drain";
export const REBALANCE_CAUSE = "rebalance";

/** Task.cause of a standby for a task that its data keeps on a node that is down or no longer the right one. */
export const VOLUME_CAUSE = "volume";

/** The order of a drain: start-first, unless the service says stop-first, or has data for one writer and does not say start-first. */
export function drainsStopFirst(spec: WholeServiceSpec): boolean {
  return movesStopFirst(spec) || usesStandby(spec);
}

/** Is a task that is moved stopped only once its successor is prepared, and the successor started only once the task has ended? */
export function usesStandby(spec: WholeServiceSpec): boolean {
  return hasExclusiveData(spec) && !planOf(spec.update).startFirst;
}

/** Does the service state that two tasks of a slot may not run at once? */
export function movesStopFirst(spec: WholeServiceSpec): boolean {
  return spec.update.order === UpdateConfig_Order.STOP_FIRST;
}

/** Tasks that run on while others stop first. */
export function leastAvailable(spec: WholeServiceSpec): number {
  const replicas = replicasOf(spec) ?? 0;
  return spec.minAvailable ?? Math.max(0, replicas - planOf(spec.update).parallelism);
}
