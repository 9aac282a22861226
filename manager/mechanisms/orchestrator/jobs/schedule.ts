// Decides when a job starts a run: at creation, after a spec change, and on its schedule. Pure: it computes the next
// job status from the service, the time and the current run.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { count } from "../../../../proto/base/text.ts";
import { JobStatus } from "../../../../proto/gen/objects.ts";
import { type CronSchedule, CronSchedule_Concurrency } from "../../../../proto/gen/specs.ts";
import { type Cron, parseCron } from "../../../../proto/parse/cron.ts";
import { type ZoneOffset, nextRun, zoneOffset } from "../../../../proto/model/service/cron-next.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { completionsOf, scheduleOf } from "../../../../proto/model/service/mode.ts";
import type { JobRun } from "./run.ts";

/** A run that was missed for lack of a leader still starts up to this late, even if the next one is due by then. */
export const RUN_LATE_MAX_MS = 100_000;
/** Maximum concurrent runs when the schedule allows overlap. */
export const RUNS_MAX = 10;
/** Maximum missed runs counted for one gap. */
const MISSED_MAX = 100;

export type ParsedSchedule =
  | { readonly kind: "timetable"; readonly cron: Cron; readonly offset: ZoneOffset }
  | { readonly kind: "invalid"; readonly reason: string };

/** Schedules are validated when stored, but this manager may know fewer time zones than the one that validated it. */
export function parseJobSchedule({ expression, timeZone }: CronSchedule): ParsedSchedule {
  try {
    return { kind: "timetable", cron: parseCron(expression), offset: zoneOffset(timeZone) };
  } catch (error) {
    if (!isSwarmError(error, "InvalidArgument")) throw error;
    return { kind: "invalid", reason: error.message };
  }
}

/** Returns the job's current status, or the same object if it is unchanged. `timetable` is its parsed schedule. */
export function nextJobStatus(
  service: NormalizedService,
  info: { readonly now: UnixMs; readonly run: JobRun; readonly timetable: ParsedSchedule | undefined },
): JobStatus {
  const { now, timetable } = info;
  const before = service.jobStatus;
  const { specVersion } = service;
  const { forceUpdate } = service.spec.task;
  const known = { ...(before ?? JobStatus.create()), specVersion, forceUpdate };
  if (timetable === undefined) {
    const isBegun = known.iteration > 0 && before?.specVersion === specVersion;
    return settledOn(before, isBegun ? { ...known, nextRunAtMs: 0 } : begun({ ...known, nextRunAtMs: 0 }, now));
  }
  if (timetable.kind === "invalid") return settledOn(before, { ...known, nextRunAtMs: 0, message: timetable.reason });
  const isForced = before !== undefined && before.forceUpdate !== forceUpdate;
  return settledOn(before, scheduled(service, { ...info, timetable, known, isForced }));
}

function scheduled(
  service: NormalizedService,
  info: {
    readonly now: UnixMs;
    readonly run: JobRun;
    readonly timetable: ParsedSchedule & { readonly kind: "timetable" };
    readonly known: JobStatus;
    readonly isForced: boolean;
  },
): JobStatus {
  const { now, run, timetable, known, isForced } = info;
  const due = dueSince(known.nextRunAtMs, { now, timetable });
  const nextRunAtMs = nextRun(timetable.cron, { offset: timetable.offset, after: now }) ?? 0;
  const waiting = { ...known, nextRunAtMs };
  // A manually requested run always starts, like an update of an unscheduled job.
  if (isForced) return begun(waiting, now);
  const { missed, startsFor } = due;
  const skipped = known.skipped + missed;
  const gap = missed === 0 ? "" : `${count(missed, "run was", "runs were")} missed while the cluster had no leader`;
  if (startsFor === undefined) return missed === 0 ? waiting : { ...waiting, skipped, message: gap };
  const obstacle = run.isBusy ? obstacleOf(service, run) : undefined;
  if (obstacle === undefined) return { ...begun(waiting, now), message: gap };
  const message = `the run of ${new Date(startsFor).toISOString()} was skipped: ${obstacle}`;
  return { ...waiting, skipped: skipped + 1, message };
}

/** Returns the run to start now, if any, and the number of earlier runs that were missed. */
function dueSince(
  nextRunAtMs: UnixMs,
  info: { readonly now: UnixMs; readonly timetable: ParsedSchedule & { readonly kind: "timetable" } },
): { readonly missed: number; readonly startsFor: UnixMs | undefined } {
  const { now, timetable } = info;
  const { cron, offset } = timetable;
  // A time that does not match the schedule was left by a previous schedule.
  const isOwn = nextRunAtMs !== 0 && nextRun(cron, { offset, after: nextRunAtMs - 1 }) === nextRunAtMs;
  if (!isOwn || nextRunAtMs > now) return { missed: 0, startsFor: undefined };
  let startsFor: UnixMs | undefined;
  let after = Math.max(nextRunAtMs, now - RUN_LATE_MAX_MS) - 1;
  for (;;) {
    const next = nextRun(cron, { offset, after });
    if (next === undefined || next > now) break;
    startsFor = after = next;
  }
  let missed = 0;
  for (let at: UnixMs | undefined = nextRunAtMs; missed < MISSED_MAX; missed += 1) {
    if (at === undefined || at > now || at === startsFor) break;
    at = nextRun(cron, { offset, after: at });
  }
  return { missed, startsFor };
}

/** Returns why a run may not start while others are active, or undefined if it may. */
function obstacleOf(service: NormalizedService, run: JobRun): string | undefined {
  switch (scheduleOf(service.spec)?.concurrency) {
    case CronSchedule_Concurrency.REPLACE:
    case undefined:
      return undefined;
    case CronSchedule_Concurrency.ALLOW: {
      const runs = new Set([...run.active, ...run.older].map((task) => task.jobIteration));
      if (runs.size >= RUNS_MAX) return `${RUNS_MAX} runs are still active`;
      const isMade = run.settled.size + run.active.length >= (completionsOf(service.spec) ?? 0);
      return isMade ? undefined : "the previous run has not started all its tasks";
    }
    case CronSchedule_Concurrency.FORBID:
      return "the previous run is still active";
  }
}

function begun(status: JobStatus, now: UnixMs): JobStatus {
  const iteration = status.iteration + 1;
  return { ...status, iteration, startedAtMs: now, skipped: 0, message: "", halted: false, request: undefined };
}

function settledOn(before: JobStatus | undefined, status: JobStatus): JobStatus {
  if (before === undefined) return status;
  const keys = Object.keys(status) as (keyof JobStatus)[];
  return keys.every((key) => before[key] === status[key]) ? before : status;
}
