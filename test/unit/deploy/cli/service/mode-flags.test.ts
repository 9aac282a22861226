// Tests the service mode flags, and Docker's errors for flags that a mode does not support.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createSpec } from "../../../../../deploy/cli/service/create.ts";
import { updatedSpec } from "../../../../../deploy/cli/service/update.ts";
import { modeJson } from "../../../../../deploy/docker/json/mode.ts";
import { CronSchedule_Concurrency } from "../../../../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../../proto/model/objects.ts";
import { withReplicas } from "../../../../../proto/model/service/mode.ts";

type Mode = NormalizedServiceSpec["mode"];

function spec(given: Readonly<Record<string, string>>): NormalizedServiceSpec {
  return normalizeServiceSpec(createSpec({ image: "web:1", args: [], given: { name: "web", ...given }, shell: {} }));
}

function updated(before: NormalizedServiceSpec, given: Readonly<Record<string, string>>): Mode {
  return normalizeServiceSpec(updatedSpec(before, given, {})).mode;
}

const CRON = { mode: "replicated-job", schedule: "*/5 * * * *" };

test("each mode defaults to one task, or one per node", () => {
  assert.deepEqual(spec({}).mode, { $case: "replicated", value: { replicas: 1 } });
  assert.deepEqual(spec({ mode: "global" }).mode, { $case: "global", value: {} });
  const value = { maxConcurrent: 0, totalCompletions: 1, schedule: undefined };
  assert.deepEqual(spec({ mode: "replicated-job" }).mode, { $case: "replicatedJob", value });
  assert.deepEqual(spec({ mode: "global-job" }).mode, { $case: "globalJob", value: { schedule: undefined } });
});

test("a job's replicas are its completions, and also its default concurrency", () => {
  const ten = spec({ mode: "replicated-job", replicas: "10" });
  assert.deepEqual(modeJson(ten), { ReplicatedJob: { MaxConcurrent: 10, TotalCompletions: 10 } });
  const two = spec({ mode: "replicated-job", replicas: "10", maxConcurrent: "2" });
  assert.deepEqual(modeJson(two), { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 10 } });
});

test("a schedule has a time zone and a policy for overlapping runs", () => {
  const given = { ...CRON, scheduleTimeZone: "Europe/Berlin", concurrencyPolicy: "Replace" };
  assert.deepEqual(modeJson(spec(given)), {
    ReplicatedJob: {
      MaxConcurrent: 1,
      TotalCompletions: 1,
      Schedule: { Expression: "*/5 * * * *", TimeZone: "Europe/Berlin", ConcurrencyPolicy: "replace" },
    },
  });
  assert.deepEqual(modeJson(spec({ mode: "global-job", schedule: "@daily" })), {
    GlobalJob: { Schedule: { Expression: "@daily", TimeZone: "UTC", ConcurrencyPolicy: "forbid" } },
  });
});

test("an update changes replicas, concurrency or individual schedule fields, or removes the schedule", () => {
  const { FORBID, ALLOW } = CronSchedule_Concurrency;
  assert.deepEqual(updated(spec({}), { replicas: "4" }), { $case: "replicated", value: { replicas: 4 } });
  const cron = spec({ ...CRON, scheduleTimeZone: "Asia/Tokyo", concurrencyPolicy: "allow" });
  const job = { maxConcurrent: 0, totalCompletions: 1 };
  const later = { expression: "@daily", timeZone: "Asia/Tokyo", concurrency: ALLOW };
  assert.deepEqual(updated(cron, { schedule: "@daily" }), {
    $case: "replicatedJob",
    value: { ...job, schedule: later },
  });
  const stricter = { expression: "*/5 * * * *", timeZone: "Asia/Tokyo", concurrency: FORBID };
  assert.deepEqual(updated(cron, { concurrencyPolicy: "forbid" }), {
    $case: "replicatedJob",
    value: { ...job, schedule: stricter },
  });
  assert.deepEqual(updated(cron, { schedule: "" }), { $case: "replicatedJob", value: { ...job, schedule: undefined } });
  assert.deepEqual(updated(cron, { maxConcurrent: "3", replicas: "7" }), {
    $case: "replicatedJob",
    value: { maxConcurrent: 3, totalCompletions: 7, schedule: { ...stricter, concurrency: ALLOW } },
  });
});

test("rejects a flag that the mode does not support with Docker's message", () => {
  const refused = (given: Readonly<Record<string, string>>, message: string): void => {
    assert.throws(() => spec(given), { message });
  };
  refused({ mode: "swarm" }, "Unknown mode: swarm, only replicated, global, replicated-job, global-job supported");
  const replicas = "replicas can only be used with replicated or replicated-job mode";
  refused({ mode: "global", replicas: "2" }, replicas);
  refused({ mode: "global-job", replicas: "2" }, replicas);
  const atOnce = "max-concurrent can only be used with replicated-job mode";
  for (const mode of ["replicated", "global", "global-job"]) refused({ mode, maxConcurrent: "2" }, atOnce);
  const schedule = "schedule can only be used with replicated-job or global-job mode";
  for (const mode of ["replicated", "global"]) refused({ mode, schedule: "@daily" }, schedule);
  const zone = "--schedule-time-zone can only be used with a schedule: set one with --schedule";
  refused({ mode: "replicated-job", scheduleTimeZone: "Europe/Berlin" }, zone);
  const policy = 'invalid value "queue" for --concurrency-policy: it must be one of forbid, replace, allow';
  refused({ ...CRON, concurrencyPolicy: "queue" }, policy);
});

test("rejects scaling a service that has no replica count", () => {
  for (const mode of ["global", "global-job"])
    assert.throws(() => withReplicas(spec({ mode }).mode, 3, "scale cannot"), { message: "scale cannot" });
  const { mode } = spec({ mode: "replicated-job", maxConcurrent: "2" });
  const value = { maxConcurrent: 2, totalCompletions: 3, schedule: undefined };
  assert.deepEqual(withReplicas(mode, 3, ""), { $case: "replicatedJob", value });
});
