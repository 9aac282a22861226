// Health checks in the JSON shape of Docker's Engine API. Pure.

import { NS_PER_MS } from "../../../proto/base/units.ts";
import { ContainerStatus_Health } from "../../../proto/gen/objects.ts";
import type { HealthConfig } from "../../../proto/gen/specs.ts";
import { type Json, compact } from "./value.ts";

const HEALTH: Readonly<Record<ContainerStatus_Health, string>> = {
  [ContainerStatus_Health.NONE]: "",
  [ContainerStatus_Health.STARTING]: "starting",
  [ContainerStatus_Health.HEALTHY]: "healthy",
  [ContainerStatus_Health.UNHEALTHY]: "unhealthy",
};

/** Empty if there is no health check. */
export function healthName(health: ContainerStatus_Health): string {
  return HEALTH[health];
}

/** Undefined means that the image's health check applies. */
export function healthcheckJson(config: HealthConfig | undefined): Json | undefined {
  if (config === undefined) return undefined;
  const ns = (ms: number | undefined): number | undefined => (ms === undefined ? undefined : ms * NS_PER_MS);
  return compact({
    Test: config.test,
    Interval: ns(config.intervalMs),
    Timeout: ns(config.timeoutMs),
    Retries: config.retries,
    StartPeriod: ns(config.startPeriodMs),
    StartInterval: ns(config.startIntervalMs),
  });
}
