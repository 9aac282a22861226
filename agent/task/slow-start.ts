// Compose never stops an unhealthy container, so its files have health checks that a first start outlasts. This gives
// such a task more time. The task of an update gets none, so that a broken edit is rolled back quickly. A task with
// exclusive data gets as long as it needs, however it was created (proto/model/task/slow-start.ts).

import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";
import { printDuration } from "../../proto/base/units.ts";
import { ContainerStatus_Health } from "../../proto/gen/objects.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { UPDATE_CAUSE } from "../../proto/model/service/update-plan.ts";
import { UNHEALTHY_CONTAINER } from "../../proto/model/task/status.ts";
import type { HealthMonitor } from "../container/health/monitor.ts";
import type { ReportSlowStart } from "../exec/executor.ts";
import { migrationAdvice } from "../../proto/model/task/slow-start.ts";

const SLOW_START_MS = 600_000;
const REMEDY = "if it needs longer to start, raise healthcheck.start_period";
const { HEALTHY, UNHEALTHY } = ContainerStatus_Health;

export interface HealthWait {
  readonly task: NormalizedTask;
  readonly clock: Clock;
  readonly onSlow: ReportSlowStart;
}

/** Resolves once a starting container is healthy or is to be stopped. The caller then aborts `signal`. */
export async function untilJudged(monitor: HealthMonitor, wait: HealthWait, signal: AbortSignal): Promise<void> {
  const { clock, onSlow, task } = wait;
  await monitor.until([HEALTHY, UNHEALTHY], signal);
  if (monitor.health === HEALTHY) return;
  if (task.hasExclusiveData === true) {
    onSlow(`${UNHEALTHY_CONTAINER}${monitor.reason}; ${migrationAdvice(task)}`);
    return monitor.until([HEALTHY], signal);
  }
  if (task.spec.composeLifecycle !== true || task.cause === UPDATE_CAUSE) return;
  // A migration job often inherits the server's check from their image, and never passes it.
  if (task.jobIteration > 0) return monitor.until([HEALTHY], signal);
  onSlow(`${UNHEALTHY_CONTAINER}${monitor.reason}; waiting up to ${printDuration(SLOW_START_MS)}; ${REMEDY}`);
  await Promise.race([monitor.until([HEALTHY], signal), clock.sleep(SLOW_START_MS, signal)]);
}

/** `wait` is set if the container was never healthy. */
export function unhealthyError({ reason }: HealthMonitor, wait: HealthWait | undefined): SwarmError {
  const remedy = wait?.task.spec.composeLifecycle === true ? `; ${REMEDY}` : "";
  return new SwarmError("FailedPrecondition", UNHEALTHY_CONTAINER + reason + remedy, { reason: because("unhealthy") });
}
