// The field table for a service's rollbacks. table.ts explains the columns.

import { UpdateConfig } from "../gen/specs.ts";
import type { Section } from "./table.ts";

const ROLLBACK_ROWS = {
  parallelism: {
    type: "integer",
    default: "updateParallelism",
    flag: "--rollback-parallelism <uint>",
    help: "Maximum number of tasks rolled back simultaneously (0 to roll back all at once) (default 1)",
    docker: "custom",
    compose: "deploy.rollback_config.parallelism",
    pretty: "custom",
  },
  delayMs: {
    type: "duration",
    flag: "--rollback-delay <duration>",
    help: "Delay between task rollbacks (ns|us|ms|s|m|h) (default 0s)",
    docker: "Delay",
    always: true,
    compose: "deploy.rollback_config.delay",
    pretty: "Delay",
  },
  failureAction: {
    type: "updateAction",
    flag: "--rollback-failure-action <string>",
    help: 'Action on rollback failure ("pause", "continue") (default "pause")',
    docker: "FailureAction",
    always: true,
    compose: "deploy.rollback_config.failure_action",
    pretty: "custom",
  },
  monitorMs: {
    type: "duration",
    default: "updateMonitorMs",
    zeroIsUnset: true,
    flag: "--rollback-monitor <duration>",
    help: "Duration after each task rollback to monitor for failure (ns|us|ms|s|m|h) (default 5s)",
    docker: "Monitor",
    compose: "deploy.rollback_config.monitor",
    pretty: "custom",
  },
  maxFailureRatio: {
    type: "ratio",
    flag: "--rollback-max-failure-ratio <float>",
    help: "Failure rate to tolerate during a rollback (default 0)",
    docker: "MaxFailureRatio",
    always: true,
    compose: "deploy.rollback_config.max_failure_ratio",
    pretty: "custom",
  },
  order: {
    type: "updateOrder",
    flag: "--rollback-order <string>",
    help: 'Rollback order ("start-first", "stop-first") (default "stop-first")',
    docker: "Order",
    always: true,
    compose: "deploy.rollback_config.order",
    pretty: "custom",
  },
  progressDeadlineMs: {
    type: "duration",
    default: "progressDeadlineMs",
    flag: "--rollback-progress-deadline <duration>",
    help: "Time for a task to start running before it counts as a rollback failure (ns|us|ms|s|m|h) (0 for no deadline) (default 10m)",
    docker: "ProgressDeadline",
    outputOnly: true,
    compose: "x-tsswarm.rollback_progress_deadline",
    pretty: "custom",
  },
} as const;

export const ROLLBACK: Section<UpdateConfig, typeof ROLLBACK_ROWS> = {
  rows: ROLLBACK_ROWS,
  empty: UpdateConfig.create(),
  get: (spec) => spec.rollback,
  set: (spec, change) => ({ ...spec, rollback: { ...spec.rollback, ...change } }),
};
