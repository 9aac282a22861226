// Docker's rules for a container's health status, as pure functions of the check results.

import { ContainerStatus_Health } from "../../../proto/gen/objects.ts";
import type { HealthCheck } from "./config.ts";

export interface HealthState {
  readonly health: ContainerStatus_Health;
  /** Consecutive failures, excluding those in the start period. */
  readonly failures: number;
}

export const HEALTHY: HealthState = { health: ContainerStatus_Health.HEALTHY, failures: 0 };

/** Returns the state after a check. `sinceStartMs` is the time from the container's start to the start of the check. */
export function afterCheck(
  state: HealthState,
  check: Pick<HealthCheck, "retries" | "startPeriodMs">,
  seen: { readonly ok: boolean; readonly sinceStartMs: number },
): HealthState {
  if (seen.ok) return HEALTHY;
  if (inStartPeriod(state, check, seen.sinceStartMs)) return state;
  const failures = state.failures + 1;
  return { health: failures >= check.retries ? ContainerStatus_Health.UNHEALTHY : state.health, failures };
}

/** The delay from the end of one check to the start of the next. */
export function untilNextMs(state: HealthState, check: HealthCheck, sinceStartMs: number): number {
  if (!inStartPeriod(state, check, sinceStartMs)) return check.intervalMs;
  // A long start interval must not delay the first check after the start period.
  return Math.min(check.startIntervalMs, Math.max(1, check.startPeriodMs - sinceStartMs));
}

/** The first success ends the start period. */
function inStartPeriod(
  { health }: HealthState,
  { startPeriodMs }: Pick<HealthCheck, "startPeriodMs">,
  sinceStartMs: number,
): boolean {
  return health === ContainerStatus_Health.STARTING && sinceStartMs < startPeriodMs;
}
