// Rules for moving tasks between nodes in a drain or rebalance: whether the replacement starts first, and how many
// tasks must keep running. The orchestrator applies them and the CLI displays them. Pure.

import { UpdateConfig_Order } from "../../gen/specs.ts";
import type { NormalizedServiceSpec, NormalizedTask } from "../objects.ts";
import { isServing } from "../task/state.ts";
import { replicasOf } from "./mode.ts";
import { hasExclusiveData } from "../volume/storage.ts";
import { updatePlanOf, startsFirst } from "./update-plan.ts";

/** The most nodes that one call plans or drains together. */
export const DRAINED_NODES_MAX = 100;

/** Task.cause values of replacements created by a drain and by a rebalance. */
export const DRAIN_CAUSE = "drain";
export const REBALANCE_CAUSE = "rebalance";

export function isMoveCause(cause: string | undefined): boolean {
  return cause === DRAIN_CAUSE || cause === REBALANCE_CAUSE;
}

/** Task.cause of a standby for a task whose data ties it to a node that is down or no longer suitable. */
export const VOLUME_CAUSE = "volume";

/**
 * A drain is start-first, unless the service specifies stop-first, or has exclusive data and its updates do not start
 * first.
 */
export function drainsStopFirst(spec: NormalizedServiceSpec): boolean {
  return movesStopFirst(spec) || usesStandby(spec);
}

/**
 * Whether a moved task stops only after its replacement is prepared, and the replacement starts only after that stop.
 */
export function usesStandby(spec: NormalizedServiceSpec): boolean {
  return hasExclusiveData(spec) && !startsFirst(spec, spec.update);
}

/** Whether the service forbids two tasks of a slot from running at once. */
export function movesStopFirst(spec: NormalizedServiceSpec): boolean {
  return spec.update.order === UpdateConfig_Order.STOP_FIRST;
}

/** The number of tasks that must keep running during stop-first moves. */
export function leastAvailable(spec: NormalizedServiceSpec): number {
  const replicas = replicasOf(spec) ?? 0;
  return spec.minAvailable ?? Math.max(0, replicas - updatePlanOf(spec.update).parallelism);
}

/** Whether enough of the service's tasks keep running if one more stops. */
export function canSpareTask(spec: NormalizedServiceSpec, tasks: readonly NormalizedTask[]): boolean {
  return tasks.filter(isServing).length > leastAvailable(spec);
}
