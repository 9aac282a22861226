// The field table for a service's rolling updates. table.ts explains the columns.

import { UpdateConfig } from "../gen/specs.ts";
import type { Section } from "./table.ts";

const UPDATE_ROWS = {
  parallelism: {
    type: "integer",
    default: "updateParallelism",
    flag: "--update-parallelism <uint>",
    help: "Maximum number of tasks updated simultaneously (0 to update all at once) (default 1)",
    docker: "custom",
    compose: "deploy.update_config.parallelism",
    pretty: "custom",
  },
  delayMs: {
    type: "duration",
    flag: "--update-delay <duration>",
    help: "Delay between updates (ns|us|ms|s|m|h) (default 0s)",
    docker: "Delay",
    always: true,
    compose: "deploy.update_config.delay",
    pretty: "Delay",
  },
  failureAction: {
    type: "updateAction",
    flag: "--update-failure-action <string>",
    help: 'Action on update failure ("pause", "continue", "rollback") (default "pause")',
    docker: "FailureAction",
    always: true,
    compose: "deploy.update_config.failure_action",
    pretty: "custom",
  },
  monitorMs: {
    type: "duration",
    default: "updateMonitorMs",
    zeroIsUnset: true,
    flag: "--update-monitor <duration>",
    help: "Duration after each task update to monitor for failure (ns|us|ms|s|m|h) (default 5s)",
    docker: "Monitor",
    compose: "deploy.update_config.monitor",
    pretty: "custom",
  },
  maxFailureRatio: {
    type: "ratio",
    flag: "--update-max-failure-ratio <float>",
    help: "Failure rate to tolerate during an update (default 0)",
    docker: "MaxFailureRatio",
    always: true,
    compose: "deploy.update_config.max_failure_ratio",
    pretty: "custom",
  },
  order: {
    type: "updateOrder",
    flag: "--update-order <string>",
    help: 'Update order ("start-first", "stop-first") (default "stop-first")',
    docker: "Order",
    always: true,
    compose: "deploy.update_config.order",
    pretty: "custom",
  },
  progressDeadlineMs: {
    type: "duration",
    default: "progressDeadlineMs",
    flag: "--update-progress-deadline <duration>",
    help: "Time for a task to start running before it counts as an update failure (ns|us|ms|s|m|h) (0 for no deadline) (default 10m)",
    docker: "ProgressDeadline",
    outputOnly: true,
    compose: "x-tsswarm.update_progress_deadline",
    pretty: "custom",
  },
} as const;

export const UPDATE: Section<UpdateConfig, typeof UPDATE_ROWS> = {
  rows: UPDATE_ROWS,
  empty: UpdateConfig.create(),
  get: (spec) => spec.update,
  set: (spec, change) => ({ ...spec, update: { ...spec.update, ...change } }),
};
