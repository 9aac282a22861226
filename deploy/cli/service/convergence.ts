// What a service's tasks look like to someone who waits for it, and when the waiting is over. Pure; progress.ts feeds it
// with changes and draws it. Jobs are convergence-job.ts's.

import type { WholeService, WholeTask } from "../../../proto/model/objects.ts";
import { isJob, replicasOf } from "../../../proto/model/service-mode.ts";
import { taskName } from "../../../proto/model/task-name.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task-state.ts";
import { isPaused, isRollback, isUnderWay, leftSlotsOut, stoppedByFailures } from "../../../proto/model/update-plan.ts";
import { isStandby, volumeObstacleOf } from "../../../proto/model/volume-wait.ts";
import { jobPicture } from "./convergence-job.ts";
import { type Outcome, type Picture, type Places, failureOf, placeOf, placesOf, slotViews } from "./picture.ts";

/** Tasks of one slot that ended well, since the waiting began, that are reason enough to give up. */
const ENDS_MAX = 3;

/** The service and its tasks as they are, for someone who began to wait at `sinceMs`. */
export function picture(service: WholeService, tasks: readonly WholeTask[], sinceMs: number): Picture {
  if (isJob(service.spec)) return jobPicture(service, tasks, sinceMs);
  const replicas = replicasOf(service.spec);
  const wanted = replicas ?? nodesWanted(tasks);
  const places = placesOf(tasks.filter((task) => task.specVersion === service.specVersion));
  // A task with a standby is about to be replaced, or is on a node that is down and only counts as running.
  const unsettled = new Set(
    tasks.filter((task) => isStandby(task) || volumeObstacleOf(task) !== undefined).map(placeOf),
  );
  const running = [...places].filter(([place, there]) => there.some(isUp) && !unsettled.has(place)).length;
  // Tasks of nodes are made at once on all of them; before that nobody knows how many nodes there are.
  const isUnmade = replicas === undefined && wanted === 0;
  const standing = isUnmade ? "waiting for new tasks" : `${running} out of ${wanted} tasks`;
  const isBack = isUnderWay(service.updateStatus) && isRollback(service.updateStatus);
  const shown = new Map([...places].filter(([, there]) => there.some((task) => wantsToRun(task.desiredState))));
  return {
    running,
    wanted,
    standing,
    summary: [`overall progress: ${isBack ? "rolling back update: " : ""}${standing}`],
    slots: slotViews(shown, { service, wanted, last: TaskState.RUNNING }),
    isPatient: isUnderWay(service.updateStatus),
    outcome: outcomeOf({ service, places, sinceMs, isThere: !isUnmade && running >= wanted }),
  };
}

/** Nodes that are to have a task, of the newest spec or of an earlier one. */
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
    return { kind: "failed", reason: `${update.message}; "tsswarm why ${service.spec.name}" gives the reason` };
  // What is too much of a failure is the update's to say.
  const reason = isOver ? (failureOf(places, sinceMs) ?? endOf(places)) : undefined;
  return reason === undefined ? { kind: "waiting" } : { kind: "failed", reason };
}

/** One whose program ends well each time is started again for ever: it neither fails nor stays up. */
function endsAgain(places: Places, sinceMs: number): string | undefined {
  for (const there of places.values()) {
    const ended = there.filter(({ status }) => status.state === TaskState.COMPLETE && status.atMs >= sinceMs);
    const [last] = ended;
    if (last !== undefined && ended.length >= ENDS_MAX)
      return `task ${taskName(last)} ends by itself each time it is started; for work that ends use --mode replicated-job`;
  }
  return undefined;
}

/** A service is to run on; one whose program ends by itself, and may not start again, never will. */
function endOf(places: Places): string | undefined {
  for (const [last, ...others] of places.values()) {
    const isGone = ![last, ...others].some((task) => task !== undefined && wantsToRun(task.desiredState));
    if (isGone && last?.status.state === TaskState.COMPLETE)
      return `task ${taskName(last)} has ended, and its restart policy does not start it again; for work that ends use --mode replicated-job`;
  }
  return undefined;
}
