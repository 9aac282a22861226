// Computes the progress of a job's latest run, or of a forced one. Nothing waits for a run that a schedule starts. Pure.

import type { JobStatus } from "../../../../../proto/gen/objects.ts";
import type { NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import { completionsOf, isGlobal, maxConcurrentOf, scheduleOf } from "../../../../../proto/model/service/mode.ts";
import { groupBySlot, slotFailure } from "../../../../../proto/model/task/slots.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { isoTime } from "../../../../docker/json/value.ts";
import { type Outcome, type ProgressView, slotViews } from "./view.ts";

export function jobProgress(
  service: NormalizedService,
  tasks: readonly NormalizedTask[],
  sinceMs: number,
  forced?: number,
): ProgressView {
  const { jobStatus, spec } = service;
  if (jobStatus === undefined || jobStatus.specVersion !== service.specVersion) return notStarted({ kind: "waiting" });
  if (forced === undefined && scheduleOf(spec) !== undefined)
    return notStarted({ kind: "complete", message: scheduleText(jobStatus) });
  const iteration = forced ?? jobStatus.iteration;
  if (iteration > jobStatus.iteration)
    return notStarted({ kind: "failed", reason: `no run was started: ${jobStatus.message || "try again"}` });
  const run = tasks.filter((task) => task.jobIteration === iteration);
  const isReplaced =
    iteration < jobStatus.iteration &&
    !run.some(({ desiredState, status }) => wantsToRun(desiredState) && !isTerminal(status.state));
  if (forced === undefined && jobStatus.halted && run.every(({ specVersion }) => specVersion !== service.specVersion))
    return notStarted({
      kind: "complete",
      message: "job was stopped by a stack rollback or has run in Docker: use --force to run it again",
    });
  const slots = groupBySlot(run);
  // A global job's tasks are all created at once, so the nodes that have one give the total.
  if (isGlobal(spec) && slots.size === 0 && !isReplaced) return notStarted({ kind: "waiting" });
  const total = completionsOf(spec) ?? Math.max(1, slots.size);
  const states = [...slots.values()].map((there) => there.map(({ status }) => status.state));
  // More tasks than the total may be complete if the job was scaled down.
  const complete = Math.min(total, states.filter((there) => there.includes(TaskState.COMPLETE)).length);
  const active = states.filter((there) => there.some((state) => !isTerminal(state))).length;
  const countText = `${String(complete).padStart(String(total).length)} out of ${total} complete`;
  const atOnce = Math.min(maxConcurrentOf(spec) ?? total, Math.max(0, total - complete));
  const { maxAttempts, windowMs } = spec.task.restart;
  // Giving up stops the job, so it first gets the attempts that the user has specified.
  const failure = jobStatus.halted
    ? `job was stopped with ${countText.trim()}: use --force to run it again`
    : (slotFailure(
        slots,
        forced === undefined ? sinceMs : 0,
        maxAttempts > 0 && windowMs === 0 ? Infinity : undefined,
      ) ?? (isReplaced ? `another run has replaced this one, with ${countText.trim()}` : undefined));
  return {
    running: complete,
    wanted: total,
    countText: countText.trim(),
    summary: [
      `job progress: ${countText}`,
      ...(isGlobal(spec) ? [] : [`active tasks: ${active} out of ${atOnce} tasks`]),
    ],
    slots: slotViews(slots, { service, wanted: total, last: TaskState.COMPLETE }).slice(0, total),
    mayBeIdle: states.flat().includes(TaskState.RUNNING),
    outcome: complete >= total ? { kind: "complete", message: "job complete" } : failureOrWait(failure),
  };
}

function notStarted(outcome: Outcome): ProgressView {
  const countText = "waiting for tasks";
  const summary = outcome.kind === "waiting" ? [`job progress: ${countText}`] : [];
  return { running: 0, wanted: 0, countText, summary, slots: [], mayBeIdle: false, outcome };
}

function failureOrWait(reason: string | undefined): Outcome {
  return reason === undefined ? { kind: "waiting" } : { kind: "failed", reason };
}

function scheduleText({ nextRunAtMs, message }: JobStatus): string {
  if (nextRunAtMs === 0) return `job schedule: no next run: ${message}`;
  return `job schedule: next run at ${isoTime(nextRunAtMs)}`;
}
