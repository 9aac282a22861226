// The lines of `service inspect --pretty` for a service's mode and a job's status.

import { ago } from "../../../../proto/base/units.ts";
import type { CronSchedule } from "../../../../proto/gen/specs.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import {
  type ServiceMode,
  completionsOf,
  maxConcurrentOf,
  modeOf,
  replicasOf,
  scheduleOf,
} from "../../../../proto/model/service/mode.ts";
import { isoTime } from "../../../docker/json/value.ts";
import { policyName } from "../../../docker/json/mode.ts";
import type { Section } from "../pretty.ts";

const NAMES: Readonly<Record<ServiceMode, string>> = {
  replicated: "Replicated",
  global: "Global",
  "replicated-job": "Replicated Job",
  "global-job": "Global Job",
};

export function modeSections({ spec, jobStatus }: NormalizedService, nowMs: number): readonly Section[] {
  const schedule = scheduleOf(spec);
  const number = (value: number | undefined): string => (value === undefined ? "" : String(value));
  // As in Docker, the mode is printed next to the heading and its settings below.
  const mode: readonly Section[] = [
    ["Service Mode", NAMES[modeOf(spec)]],
    [" Replicas", number(replicasOf(spec))],
    [" Max Concurrent", number(maxConcurrentOf(spec))],
    [" Total Completions", number(completionsOf(spec))],
    [" Schedule", schedule === undefined ? "" : scheduleText(schedule)],
    [" Concurrency Policy", schedule === undefined ? "" : policyName(schedule.concurrency)],
  ];
  if (jobStatus === undefined) return mode;
  const { iteration, startedAtMs, nextRunAtMs, skipped, message } = jobStatus;
  const status: Section = [
    "Job Status",
    [
      ["Iteration", String(iteration)],
      ["Last Execution", startedAtMs === 0 ? "" : ago(startedAtMs, nowMs)],
      ["Next Run", isoTime(nextRunAtMs)],
      ["Skipped", skipped === 0 ? "" : String(skipped)],
      ["Message", message],
    ],
  ];
  return [...mode, status];
}

export function scheduleText({ expression, timeZone }: CronSchedule): string {
  return `${expression} (${timeZone || "UTC"})`;
}
