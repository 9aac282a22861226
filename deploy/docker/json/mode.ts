// A service's mode and a job's status in the JSON shape of Docker's Engine API. Schedule is a tsswarm extension. Pure.

import { never } from "../../../proto/base/assert.ts";
import { SCHEDULE } from "../../../proto/fields/mode.ts";
import { typeOf } from "../../../proto/fields/values.ts";
import type { JobStatus } from "../../../proto/gen/objects.ts";
import type { CronSchedule, CronSchedule_Concurrency } from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { maxConcurrentOf } from "../../../proto/model/service/mode.ts";
import { type Json, compact, isoTime } from "./value.ts";

export function policyName(policy: CronSchedule_Concurrency): string {
  return typeOf(SCHEDULE.rows.concurrency).print(policy);
}

export function modeJson(spec: NormalizedServiceSpec): Json {
  const { mode } = spec;
  switch (mode.$case) {
    case "replicated":
      return { Replicated: { Replicas: mode.value.replicas } };
    case "global":
      return { Global: {} };
    case "replicatedJob":
      return {
        ReplicatedJob: {
          MaxConcurrent: maxConcurrentOf(spec) ?? 0,
          TotalCompletions: mode.value.totalCompletions,
          ...scheduleField(mode.value.schedule),
        },
      };
    case "globalJob":
      return { GlobalJob: { ...scheduleField(mode.value.schedule) } };
    default:
      return never(mode);
  }
}

function scheduleField(schedule: CronSchedule | undefined): Record<string, Json> {
  if (schedule === undefined) return {};
  const { expression, timeZone, concurrency } = schedule;
  return {
    Schedule: { Expression: expression, TimeZone: timeZone || "UTC", ConcurrencyPolicy: policyName(concurrency) },
  };
}

export function jobStatusJson(status: JobStatus): Json {
  return {
    JobIteration: { Index: status.iteration },
    LastExecution: isoTime(status.startedAtMs),
    ...compact({
      NextRun: isoTime(status.nextRunAtMs),
      Skipped: status.skipped,
      Message: status.message,
    }),
  };
}
