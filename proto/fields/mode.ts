// The field table for the settings of a service's mode, including a job's schedule. table.ts explains the columns.

import { type SwarmError, preconditionError } from "../base/errors.ts";
import { CronSchedule, type GlobalJob, type GlobalService, ReplicatedJob, ReplicatedService } from "../gen/specs.ts";
import type { NormalizedServiceSpec } from "../model/objects.ts";
import { isJob, scheduleOf } from "../model/service/mode.ts";
import type { Section } from "./table.ts";

/** The fields of all four modes. */
type ModeSettings = ReplicatedService & GlobalService & ReplicatedJob & GlobalJob;

const MODE_ROWS = {
  replicas: {
    type: "integer",
    range: [0, 100_000],
    flag: "custom",
    docker: "parent",
    compose: "parent",
    pretty: "parent",
  },
  // A job takes it from --replicas and deploy.replicas.
  totalCompletions: {
    type: "integer",
    range: [0, 100_000],
    flag: "parent",
    docker: "parent",
    compose: "parent",
    pretty: "parent",
  },
  maxConcurrent: {
    type: "integer",
    range: [0, 100_000],
    flag: "--max-concurrent <uint>",
    help: "Number of job tasks to run concurrently (default equal to --replicas)",
    docker: "parent",
    compose: "x-tsswarm.max_concurrent",
    pretty: "parent",
  },
  schedule: "nested",
} as const;

const SCHEDULE_ROWS = {
  expression: {
    type: "cron",
    flag: "--schedule <string>",
    help: 'Cron schedule for the job (e.g. "*/5 * * * *", "@daily"); if empty, the job runs once, immediately',
    docker: "parent",
    outputOnly: true,
    compose: "x-tsswarm.schedule",
    pretty: "parent",
  },
  timeZone: {
    type: "timeZone",
    flag: "--schedule-time-zone <string>",
    help: "IANA time zone of the schedule (default UTC)",
    docker: "parent",
    outputOnly: true,
    compose: "x-tsswarm.schedule_time_zone",
    pretty: "parent",
  },
  concurrency: {
    type: "concurrency",
    flag: "--concurrency-policy <string>",
    help: 'Action when a run is due while the previous one is still running ("forbid", "replace", "allow") (default "forbid")',
    docker: "parent",
    outputOnly: true,
    compose: "x-tsswarm.concurrency_policy",
    pretty: "parent",
  },
} as const;

const NO_SETTINGS = { ...ReplicatedService.create(), ...ReplicatedJob.create() };

export const MODE: Section<ModeSettings, typeof MODE_ROWS> = {
  rows: MODE_ROWS,
  empty: NO_SETTINGS,
  get: ({ mode }) => ({ ...NO_SETTINGS, ...mode.value }),
  set: (spec, change, name = "") => {
    if (spec.mode.$case !== "replicatedJob") throw wrongMode(name, "replicated-job");
    return withSettings(spec, change);
  },
};

export const SCHEDULE: Section<CronSchedule, typeof SCHEDULE_ROWS> = {
  rows: SCHEDULE_ROWS,
  empty: CronSchedule.create(),
  get: scheduleOf,
  set: (spec, change, name = "") => {
    const before = scheduleOf(spec);
    if (change.expression === undefined && before === undefined) {
      const fix = `set one with ${name.startsWith("--") ? "--schedule" : "the key schedule"}`;
      throw preconditionError(`${name} can only be used with a schedule: ${fix}`);
    }
    if (!isJob(spec)) throw wrongMode(name, "replicated-job or global-job");
    const schedule = { ...(before ?? CronSchedule.create()), ...change };
    return withSettings(spec, { schedule: schedule.expression === "" ? undefined : schedule });
  },
};

function withSettings(spec: NormalizedServiceSpec, change: Partial<ModeSettings>): NormalizedServiceSpec {
  return { ...spec, mode: { ...spec.mode, value: { ...spec.mode.value, ...change } } as NormalizedServiceSpec["mode"] };
}

function wrongMode(name: string, modes: string): SwarmError {
  return preconditionError(`${name.replace(/^--/, "")} can only be used with ${modes} mode`);
}
