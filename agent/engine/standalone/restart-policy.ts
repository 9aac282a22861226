// Docker's restart policies: whether a container is restarted, and after what delay.

import { type RestartRule, RestartRule_Condition, type StoredState } from "../../../proto/gen/containers.ts";

const FIRST_DELAY_MS = 100;
const DELAY_MS_MAX = 60_000;
/** A run of this length resets the delay. */
const STEADY_MS = 10_000;

/** For a stopped container. At daemon start, "always" ignores a manual stop. */
export function shouldRestart(rule: RestartRule, state: StoredState, occasion: "end" | "daemon-start"): boolean {
  if (state.startedAtMs === 0) return false;
  switch (rule.condition) {
    case RestartRule_Condition.NO:
      return false;
    case RestartRule_Condition.ALWAYS:
      return !state.wasStopped || occasion === "daemon-start";
    case RestartRule_Condition.UNLESS_STOPPED:
      return !state.wasStopped;
    case RestartRule_Condition.ON_FAILURE:
      return !state.wasStopped && state.exitCode !== 0 && (rule.maxRetries === 0 || state.restarts < rule.maxRetries);
  }
}

export function nextDelayMs({ lastMs, ranMs }: { readonly lastMs: number; readonly ranMs: number }): number {
  return lastMs === 0 || ranMs >= STEADY_MS ? FIRST_DELAY_MS : Math.min(2 * lastMs, DELAY_MS_MAX);
}
