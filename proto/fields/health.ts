// The field table for a container's health check. table.ts explains the columns.

import { HealthConfig } from "../gen/specs.ts";
import type { NormalizedServiceSpec } from "../model/objects.ts";
import { CONTAINER } from "./container.ts";
import type { Section } from "./table.ts";

// Standalone containers have health checks too, so Docker's JSON for them is handled in one place for both.
const HEALTH_ROWS = {
  test: { type: "strings", flag: "custom", docker: "parent", compose: "healthcheck.test", pretty: "custom" },
  intervalMs: {
    type: "duration",
    range: [0, 604_800_000],
    zeroIsUnset: true,
    flag: "--health-interval <duration>",
    help: "Time between running the check (ms|s|m|h) (default 30s)",
    docker: "parent",
    compose: "healthcheck.interval",
    pretty: "Interval",
  },
  timeoutMs: {
    type: "duration",
    range: [0, 604_800_000],
    zeroIsUnset: true,
    flag: "--health-timeout <duration>",
    help: "Maximum time to allow one check to run (ms|s|m|h) (default 30s)",
    docker: "parent",
    compose: "healthcheck.timeout",
    pretty: "Timeout",
  },
  retries: {
    type: "integer",
    range: [0, 1_000_000],
    zeroIsUnset: true,
    flag: "--health-retries <int>",
    help: "Consecutive failures needed to report unhealthy (default 3)",
    docker: "parent",
    compose: "healthcheck.retries",
    pretty: "Retries",
  },
  startPeriodMs: {
    type: "duration",
    range: [0, 604_800_000],
    zeroIsUnset: true,
    flag: "--health-start-period <duration>",
    help: "Start period for the container to initialize before counting retries towards unstable (ms|s|m|h)",
    docker: "parent",
    compose: "healthcheck.start_period",
    pretty: "Start period",
  },
  startIntervalMs: {
    type: "duration",
    range: [0, 604_800_000],
    zeroIsUnset: true,
    flag: "--health-start-interval <duration>",
    help: "Time between running the check during the start period (ms|s|m|h) (default 5s)",
    docker: "parent",
    compose: "healthcheck.start_interval",
    pretty: "Start interval",
  },
} as const;

export const HEALTH: Section<HealthConfig, typeof HEALTH_ROWS> = {
  rows: HEALTH_ROWS,
  empty: HealthConfig.create(),
  get: (spec) => spec.task.container.healthcheck,
  set: withHealth,
};

/** Any change turns a disabled check back on. Zero selects the image's value, and a check with nothing set is the image's check. */
function withHealth(spec: NormalizedServiceSpec, change: Partial<HealthConfig>): NormalizedServiceSpec {
  const before = spec.task.container.healthcheck;
  const { test, ...numbers } = { ...before, test: before?.test[0] === "NONE" ? [] : (before?.test ?? []), ...change };
  const set = Object.entries(numbers).filter(([, value]) => Boolean(value));
  const healthcheck = test.length + set.length === 0 ? undefined : { test, ...Object.fromEntries(set) };
  return CONTAINER.set(spec, { healthcheck });
}
