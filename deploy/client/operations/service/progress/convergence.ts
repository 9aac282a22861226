// Computes a service's progress from its tasks and decides when to stop waiting. Pure: progress.ts supplies the changes
// and draws the result. Jobs are handled in convergence-job.ts.

import { truncateLines } from "../../../../../proto/base/text.ts";
import type { NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import { canaryTaskCount, extraCanarySlots } from "../../../../../proto/model/routes/canary-tasks.ts";
import { pendingCanary } from "../../../../../proto/model/routes/canary.ts";
import { awaitsScaleDown } from "../../../../../proto/model/routes/scale-down.ts";
import { isJob, replicasOf } from "../../../../../proto/model/service/mode.ts";
import { slotLabel, taskName } from "../../../../../proto/model/task/name.ts";
import { type TasksBySlot, groupBySlot, slotFailure } from "../../../../../proto/model/task/slots.ts";
import { TaskState, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { hasTaskReason } from "../../../../../proto/model/task/status.ts";
import {
  isPaused,
  isRollback,
  isUpdateInProgress,
  skippedSlots,
  stoppedByFailures,
} from "../../../../../proto/model/service/update-plan.ts";
import { awaitedReplicas } from "../../../../../proto/model/service/autoscale.ts";
import { isStandby, volumeErrorOf } from "../../../../../proto/model/volume/wait.ts";
import { jobProgress } from "./convergence-job.ts";
import { besidePausedUpdate } from "./paused.ts";
import type { ConvergeRequest } from "./tracker.ts";
import { type Outcome, type ProgressView, slotViews } from "./view.ts";

/** The wait fails once this many tasks of one slot have exited successfully since it began. */
const EXITS_MAX = 3;
const LINES_MAX = 10;

/** `sinceMs` is when the wait began. */
export function serviceProgress(
  service: NormalizedService,
  all: readonly NormalizedTask[],
  sinceMs: number,
  {
    changedAtMs,
    ignoresPause = false,
    jobIteration,
    surplus = 0,
  }: Pick<ConvergeRequest, "changedAtMs" | "ignoresPause" | "jobIteration" | "surplus"> = {},
): ProgressView {
  // A restored state reuses the version and run numbers of the tasks that it keeps.
  const own = all.filter(({ kept }) => kept === undefined);
  if (isJob(service.spec)) return jobProgress(service, own, sinceMs, jobIteration);
  const isBeside = ignoresPause && isPaused(service.updateStatus);
  const { excused, tasks } = isBeside ? besidePausedUpdate(service, own, changedAtMs) : { excused: 0, tasks: own };
  // Nor does such a change fail for the slots that an earlier update has skipped. It waits for them like for any other.
  const hasSkipped = ignoresPause && service.updateStatus !== undefined && skippedSlots(service.updateStatus);
  const judged = isBeside || hasSkipped ? { ...service, updateStatus: undefined } : service;
  const replicas = replicasOf(service.spec);
  const wanted = Math.max(0, wantedTasks(judged, tasks) - surplus - (replicas === undefined ? 0 : excused));
  const slots = groupBySlot(tasks.filter((task) => task.specVersion === service.specVersion));
  // A task with a standby is about to be replaced, or its node is down and its running state is stale.
  const unsettled = new Set(
    tasks.filter((task) => isStandby(task) || volumeErrorOf(task) !== undefined).map(slotLabel),
  );
  const running = [...slots].filter(([slot, inSlot]) => inSlot.some(isUp) && !unsettled.has(slot)).length;
  // A global service's tasks are all created at once. Until then the number of nodes is unknown.
  const isUnmade = replicas === undefined && wanted === 0;
  const noun = pendingCanary(judged.updateStatus) === undefined ? "tasks" : "canary tasks";
  const countText = isUnmade ? "waiting for new tasks" : `${running} out of ${wanted} ${noun}`;
  const isBack = isUpdateInProgress(service.updateStatus) && isRollback(service.updateStatus);
  const shown = new Map([...slots].filter(([, inSlot]) => inSlot.some((task) => wantsToRun(task.desiredState))));
  return {
    running,
    wanted,
    countText,
    summary: [`overall progress: ${isBack ? "rolling back update: " : ""}${countText}`],
    slots: slotViews(shown, { service, wanted, last: TaskState.RUNNING }),
    mayBeIdle: isUpdateInProgress(service.updateStatus) && !fitsNowhere(slots, tasks),
    outcome: outcomeOf({
      service: judged,
      slots,
      sinceMs,
      isThere: !isUnmade && !awaitsScaleDown(service, running) && running >= wanted,
    }),
  };
}

/** Whether no new task has found a node, and no stopping task is about to make room. */
function fitsNowhere(slots: TasksBySlot, tasks: readonly NormalizedTask[]): boolean {
  const isUnplaced = ({ status }: NormalizedTask): boolean => hasTaskReason(status, "no-suitable-node");
  const isStopping = (task: NormalizedTask): boolean =>
    !wantsToRun(task.desiredState) && task.status.state === TaskState.RUNNING;
  return slots.size > 0 && slots.values().every((inSlot) => inSlot.every(isUnplaced)) && !tasks.some(isStopping);
}

/** A promoted canary's extra tasks count until they are removed. */
function wantedTasks(service: NormalizedService, tasks: readonly NormalizedTask[]): number {
  const canary = pendingCanary(service.updateStatus);
  if (canary !== undefined) return canaryTaskCount(service, canary);
  return (awaitedReplicas(service.spec, tasks) ?? desiredNodeCount(tasks)) + extraCanarySlots(service);
}

/** Counts the nodes that should have a task, of any spec version. */
function desiredNodeCount(tasks: readonly NormalizedTask[]): number {
  return new Set(tasks.filter((task) => wantsToRun(task.desiredState)).map(slotLabel)).size;
}

function isUp(task: NormalizedTask): boolean {
  return task.desiredState === TaskState.RUNNING && task.status.state === TaskState.RUNNING;
}

function outcomeOf(info: {
  readonly service: NormalizedService;
  readonly slots: TasksBySlot;
  readonly sinceMs: number;
  readonly isThere: boolean;
}): Outcome {
  const { service, slots, sinceMs, isThere } = info;
  const { updateStatus: update } = service;
  if (isPaused(update)) {
    if (update.canary > 0 && update.trafficCanary === undefined && !stoppedByFailures(update))
      return { kind: "held", message: update.message };
    return {
      kind: "failed",
      reason: `service ${isRollback(update) ? "rollback" : "update"} paused: ${update.message}`,
    };
  }
  if (pendingCanary(update) !== undefined) return { kind: "waiting" };
  const isOver = !isUpdateInProgress(update);
  const ends = isOver ? repeatedExitReason(slots, sinceMs) : undefined;
  if (ends !== undefined) return { kind: "failed", reason: ends };
  if (isThere) return { kind: "converged", isOver };
  if (update !== undefined && skippedSlots(update) && update.completedAtMs >= sinceMs)
    return { kind: "failed", reason: [update.message, ...obstacleLines(slots)].join("\n") };
  // During an update, the update config decides how many failures are tolerated.
  const reason = isOver ? (slotFailure(slots, sinceMs) ?? finalExitReason(slots)) : undefined;
  return reason === undefined ? { kind: "waiting" } : { kind: "failed", reason };
}

function obstacleLines(slots: TasksBySlot): readonly string[] {
  const waiting = [...slots.values()]
    .flat()
    .filter(({ desiredState, status }) => wantsToRun(desiredState) && status.error !== "");
  return truncateLines(
    waiting.map((task) => `${taskName(task)}: ${task.status.error}`),
    LINES_MAX,
  ).map((line) => `  ${line}`);
}

/** Detects a process that always exits with status 0. It restarts forever without failing or staying up. */
function repeatedExitReason(slots: TasksBySlot, sinceMs: number): string | undefined {
  for (const inSlot of slots.values()) {
    const ended = inSlot.filter(({ status }) => status.state === TaskState.COMPLETE && status.atMs >= sinceMs);
    const [last] = ended;
    if (last !== undefined && ended.length >= EXITS_MAX)
      return `task ${taskName(last)} exits every time it is started; use --mode replicated-job for tasks that run to completion`;
  }
  return undefined;
}

/** Detects a task that exited and will not be restarted, so the service can never converge. */
function finalExitReason(slots: TasksBySlot): string | undefined {
  for (const [last, ...others] of slots.values()) {
    const isGone = ![last, ...others].some((task) => task !== undefined && wantsToRun(task.desiredState));
    if (isGone && last?.status.state === TaskState.COMPLETE)
      return `task ${taskName(last)} exited and its restart policy does not restart it; use --mode replicated-job for tasks that run to completion`;
  }
  return undefined;
}
