// The field table for a task's restart policy. table.ts explains the columns.

import { RestartPolicy } from "../gen/specs.ts";
import type { Section } from "./table.ts";
import { inTask } from "./task-part.ts";

const RESTART_ROWS = {
  condition: {
    type: "restartCondition",
    flag: "--restart-condition <string>",
    help: 'Restart when condition is met ("none", "on-failure", "any") (default "any")',
    docker: "Condition",
    always: true,
    compose: "custom",
    pretty: "custom",
  },
  delayMs: {
    type: "duration",
    default: "restartDelayMs",
    flag: "--restart-delay <duration>",
    help: "Delay between restart attempts (ns|us|ms|s|m|h) (default 5s)",
    docker: "Delay",
    compose: "deploy.restart_policy.delay",
    pretty: "custom",
  },
  maxAttempts: {
    type: "integer",
    flag: "--restart-max-attempts <uint>",
    help: "Maximum number of restarts before giving up",
    docker: "MaxAttempts",
    always: true,
    compose: "deploy.restart_policy.max_attempts",
    pretty: "Max attempts",
  },
  windowMs: {
    type: "duration",
    flag: "--restart-window <duration>",
    help: "Window used to evaluate the restart policy (ns|us|ms|s|m|h)",
    docker: "Window",
    compose: "deploy.restart_policy.window",
    pretty: "Window",
  },
  maxDelayMs: {
    type: "duration",
    flag: "--restart-max-delay <duration>",
    help: "Maximum delay between restart attempts after repeated failures (ns|us|ms|s|m|h) (default 5m)",
    docker: "MaxDelay",
    outputOnly: true,
    compose: "x-tsswarm.restart_max_delay",
    pretty: "Max delay",
  },
} as const;

export const RESTART: Section<RestartPolicy, typeof RESTART_ROWS> = {
  rows: RESTART_ROWS,
  empty: RestartPolicy.create(),
  ...inTask("restart"),
};
