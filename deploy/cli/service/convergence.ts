// Computes a service's progress from its tasks and decides when to stop waiting. Pure: progress.ts supplies the changes
// and draws the result. Jobs are handled in convergence-job.ts.

import type { WholeService, WholeTask } from "../../../proto/model/objects.ts";
import { isJob, replicasOf } from "../../../proto/model/service-mode.ts";
import { taskName } from "../../../proto/model/task-name.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task-state.ts";
import { isPaused, isRollback, isUnderWay, leftSlotsOut, stoppedByFailures } from "../../../proto/model/update-plan.ts";
import { isStandby, volumeObstacleOf } from "../../../proto/model/volume-wait.ts";
import { jobPicture } from "./convergence-job.ts";
import { type Outcome, type Picture, type Places, failureOf, placeOf, placesOf, slotViews } from "./picture.ts";

/** The wait fails once this many tasks of one slot have exited successfully since it began. */
const ENDS_MAX = 3;

/** `sinceMs` is when the wait began. */
export function picture(service: WholeService, tasks: readonly WholeTask[], sinceMs: number): Picture {
  if (isJob(service.spec)) return jobPicture(service, tasks, sinceMs);
  const replicas = replicasOf(service.spec);
  const wanted = replicas ?? nodesWanted(tasks);
  const places = placesOf(tasks.filter((task) => task.specVersion === service.specVersion));
  // A task with a standby is about to be replaced, or its node is down and its running state is stale.
  const unsettled = new Set(
    tasks.filter((task) => isStandby(task) || volumeObstacleOf(task) !== undefined).map(placeOf),
  );
  const running = [...places].filter(([place, there]) => there.some(isUp) && !unsettled.has(place)).length;
  // A global service's tasks are all created at once. Until then the number of nodes is unknown.
  const isUnmade = replicas === undefined && wanted === 0;
  const countText = isUnmade ? "waiting for new tasks" : `${running} out of ${wanted} tasks`;
  const isBack = isUnderWay(service.updateStatus) && isRollback(service.updateStatus);
  const shown = new Map([...places].filter(([, there]) => there.some((task) => wantsToRun(task.desiredState))));
  return {
    running,
    wanted,
    countText,
    summary: [`overall progress: ${isBack ? "rolling back update: " : ""}${countText}`],
    slots: slotViews(shown, { service, wanted, last: TaskState.RUNNING }),
    mayBeIdle: isUnderWay(service.updateStatus),
    outcome: outcomeOf({ service, places, sinceMs, isThere: !isUnmade && running >= wanted }),
  };
}

/** Counts the nodes that should have a task, of any spec version. */
function nodesWanted(tasks: readonly WholeTask[]): number {
  return new Set(tasks.filter((task) => wantsToRun(task.desiredState)).map(placeOf)).size;
}

function isUp(task: WholeTask): boolean {
  return task.desiredState === TaskState.RUNNING && task.status.state === TaskState.RUNNING;
}

function outcomeOf(facts: {
  readonly service: WholeService;
  readonly places: Places;
  readonly sinceMs: number;
  readonly isThere: boolean;
}): Outcome {
  const { service, places, sinceMs, isThere } = facts;
  const { updateStatus: update } = service;
  if (isPaused(update)) {
    if (update.canary > 0 && !stoppedByFailures(update)) return { kind: "held", message: update.message };
    return {
      kind: "failed",
      reason: `service ${isRollback(update) ? "rollback" : "update"} paused: ${update.message}`,
    };
  }
  const isOver = !isUnderWay(update);
  const ends = isOver ? endsAgain(places, sinceMs) : undefined;
  if (ends !== undefined) return { kind: "failed", reason: ends };
  if (isThere) return { kind: "converged", isOver };
  if (update !== undefined && leftSlotsOut(update) && update.completedAtMs >= sinceMs)
    return { kind: "failed", reason: `${update.message}; run "tsswarm why ${service.spec.name}" for details` };
  // During an update, the update config decides how many failures are tolerated.
  const reason = isOver ? (failureOf(places, sinceMs) ?? endOf(places)) : undefined;
  return reason === undefined ? { kind: "waiting" } : { kind: "failed", reason };
}

/** Detects a process that always exits with status 0. It restarts forever without failing or staying up. */
function endsAgain(places: Places, sinceMs: number): string | undefined {
  for (const there of places.values()) {
    const ended = there.filter(({ status }) => status.state === TaskState.COMPLETE && status.atMs >= sinceMs);
    const [last] = ended;
    if (last !== undefined && ended.length >= ENDS_MAX)
      return `task ${taskName(last)} exits every time it is started; use --mode replicated-job for tasks that run to completion`;
  }
  return undefined;
}

/** Detects a task that exited and will not be restarted, so the service can never converge. */
function endOf(places: Places): string | undefined {
  for (const [last, ...others] of places.values()) {
    const isGone = ![last, ...others].some((task) => task !== undefined && wantsToRun(task.desiredState));
    if (isGone && last?.status.state === TaskState.COMPLETE)
      return `task ${taskName(last)} exited and its restart policy does not restart it; use --mode replicated-job for tasks that run to completion`;
  }
  return undefined;
}
