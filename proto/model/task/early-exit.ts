// Tells a task that exited right after its start from one that ran well or is periodic by design.

import { type RestartPolicy, RestartPolicy_Condition } from "../../gen/specs.ts";
import { DEFAULTS } from "../defaults.ts";
import type { NormalizedTask } from "../objects.ts";
import { TaskState } from "./state.ts";

/** A task resets the backoff if it ran at least this long, and at least as long as its own restart delay. */
export const RAN_WELL_MIN_MS = 10_000;
/** A process that exits with 0 and has at least this restart delay is assumed to be periodic by design. */
const PERIODIC_MIN_MS = 60_000;

export function isPeriodic(policy: RestartPolicy): boolean {
  return firstDelayMs(policy) >= PERIODIC_MIN_MS;
}

/** Whether the task exited with 0 right after starting, although its policy suggests a long-running process. */
export function exitedEarly(task: NormalizedTask): boolean {
  const { restart } = task.spec;
  if (task.status.state !== TaskState.COMPLETE || restart.condition !== RestartPolicy_Condition.ANY) return false;
  return !isPeriodic(restart) && ranMs(task) < RAN_WELL_MIN_MS;
}

export function ranMs({ endedAtMs, runningAtMs }: NormalizedTask): number {
  return runningAtMs === 0 ? 0 : Math.max(0, endedAtMs - runningAtMs);
}

/** The delay after the first failure. */
export function firstDelayMs(policy: RestartPolicy): number {
  return policy.delayMs ?? DEFAULTS.restartDelayMs;
}
