// Applies a restart policy to an exited task, using SwarmKit's rules. Restart counts are stored on the task, so a new
// leader reaches the same decision.

import { type RestartPolicy, RestartPolicy_Condition } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { RAN_WELL_MIN_MS, firstDelayMs, ranMs } from "../../../proto/model/task/early-exit.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { failedToPull, hasTaskReason, isStoppedByNode } from "../../../proto/model/task/status.ts";

/** Maximum restart timestamps stored on a task, and therefore counted in a window. */
const RESTARTED_MAX = 100;
/** Caps the exponent. By then even a 1 ms delay has reached any maximum delay. */
const DOUBLINGS_MAX = 40;
/** The largest fraction by which jitter shortens a backed-off delay. */
const JITTER = 0.25;
/** Whether an exited task may be restarted. It uses the exit time, so the result does not change later. */
export function mayRestart(task: NormalizedTask, policy: RestartPolicy): boolean {
  // The policy covers processes that exit. A task that never got its image is always retried, and one that was
  // stopped by its node is always replaced.
  if (failedToPull(task.status) || isStoppedByNode(task.status)) return true;
  // Compose leaves an unhealthy container running. A task that was stopped as unhealthy is therefore replaced whatever
  // its restart policy.
  if (task.spec.composeLifecycle === true && task.jobIteration === 0 && hasTaskReason(task.status, "unhealthy"))
    return true;
  if (policy.condition === RestartPolicy_Condition.NONE) return false;
  if (policy.condition === RestartPolicy_Condition.ON_FAILURE && task.status.state === TaskState.COMPLETE) return false;
  if (policy.maxAttempts === 0) return true;
  if (policy.windowMs === 0) return task.restarts < policy.maxAttempts;
  const since = task.status.atMs - policy.windowMs;
  // A window that allows more attempts than are stored is never exhausted.
  return task.restartedAtMs.filter((at) => at > since).length < policy.maxAttempts;
}

/** Returns the policy for the task's successor. Failed pulls are always delayed, to avoid hammering the registry. */
export function policyAfter(task: NormalizedTask, policy: RestartPolicy): RestartPolicy {
  return failedToPull(task.status) ? withNonZeroDelay(policy) : policy;
}

/** Replaces a delay of 0 with the default. */
export function withNonZeroDelay(policy: RestartPolicy): RestartPolicy {
  return policy.delayMs === 0 ? { ...policy, delayMs: DEFAULTS.restartDelayMs } : policy;
}

/** The policy's maximum delay, which is never less than its first. */
export function restartDelayMaxMs(policy: RestartPolicy): number {
  const first = firstDelayMs(policy);
  return first === 0 ? 0 : Math.max(first, policy.maxDelayMs ?? DEFAULTS.restartDelayMaxMs);
}

/**
 * Returns the delay after a number of consecutive quick failures: the policy's delay, doubled for each further failure
 * up to the maximum. `draw`, in [0, 1), shortens a backed-off delay by up to a quarter, so that tasks that failed
 * together do not restart together. A delay of 0 never grows.
 */
export function restartDelayMs(
  policy: RestartPolicy,
  options: { readonly quickFailures: number; readonly draw: number },
): number {
  const first = firstDelayMs(policy);
  const grown = first * 2 ** Math.min(DOUBLINGS_MAX, Math.max(0, options.quickFailures - 1));
  const delayMs = Math.min(grown, restartDelayMaxMs(policy));
  return Math.max(first, Math.round(delayMs * (1 - JITTER * options.draw)));
}

/**
 * Shifts the restart timestamps so that backoff does not count towards the policy's window. Otherwise a process that
 * fails at once would never exhaust its attempts.
 */
export function withoutBackoff(
  restartedAtMs: readonly number[],
  { policy, delayMs }: { readonly policy: RestartPolicy; readonly delayMs: number },
): readonly number[] {
  const grownMs = delayMs - firstDelayMs(policy);
  return grownMs === 0 ? restartedAtMs : restartedAtMs.map((at) => at + grownMs);
}

/** Counts consecutive quick failures, including this task's exit. Returns 0 if the task succeeded. */
function quickFailuresWith(task: NormalizedTask, policy: RestartPolicy): number {
  if (task.status.state === TaskState.COMPLETE) return 0;
  const waitedMs =
    task.quickFailures === 0 ? 0 : restartDelayMs(policy, { quickFailures: task.quickFailures, draw: 0 });
  // After a long enough run, the count restarts with this failure.
  return ranMs(task) >= Math.max(RAN_WELL_MIN_MS, waitedMs) ? 1 : task.quickFailures + 1;
}

/** Returns the restart counters for the next task, including this restart. */
export function afterRestart(
  task: NormalizedTask,
  options: { readonly policy: RestartPolicy; readonly now: number },
): Pick<NormalizedTask, "restarts" | "restartedAtMs" | "quickFailures"> {
  const { policy, now } = options;
  const quickFailures = quickFailuresWith(task, policy);
  if (failedToPull(task.status)) {
    const { restarts, restartedAtMs } = task;
    return { restarts, restartedAtMs, quickFailures };
  }
  const counted = policy.maxAttempts > 0 && policy.windowMs > 0;
  const recent = task.restartedAtMs.filter((at) => at > now - policy.windowMs);
  return {
    restarts: task.restarts + 1,
    quickFailures,
    restartedAtMs: counted ? [...recent, now].slice(-RESTARTED_MAX) : [],
  };
}
