// Decides whether a move's tasks are ready for the next phase: prepared on the target, free to stop, and running again.

import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { routedDrainMs } from "../../../../proto/model/routes/drain.ts";
import { isJob, replicasOf } from "../../../../proto/model/service/mode.ts";
import { leastAvailable } from "../../../../proto/model/service/move-plan.ts";
import { isPaused } from "../../../../proto/model/service/update-plan.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { TaskState, isFailed, isServing, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import { isPausing, isPlaceholder } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import { mountsAny } from "../../../../proto/model/volume/storage.ts";
import { volumeErrorOf } from "../../../../proto/model/volume/wait.ts";
import { isForceDrained } from "../../placement/filters.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";
import { activationErrorOf } from "../epochs/jobs.ts";
import { requirementsOf } from "../requirements.ts";
import { type MoveGroup, desiredTasksOf } from "./group.ts";
import { partnersOf } from "../../placement/followers.ts";
import { usesOf } from "../uses.ts";

/** A task that failed this often in a row on the target is not expected to start. */
const FAILURES_MAX = 3;
/** Added to the time that tasks may take to stop. */
const STOP_MARGIN_MS = 60_000;

/** Returns why a placeholder could not be prepared, usually because the image cannot be pulled. */
export function preparationError(tx: ReadTx, move: NormalizedVolumeMove): string | undefined {
  const task = tx.tasks
    .byNode(move.targetNodeId)
    .find((each) => isPlaceholder(each) && isTerminal(each.status.state) && mountsAny(each, move.volumes));
  return task && `node ${move.targetHostname} cannot prepare ${taskName(task)}: ${task.status.error}`;
}

/** Returns what to wait for, and when it last made progress. A task that is not running needs no placeholder. */
export function unprepared(
  tx: ReadTx,
  { members }: MoveGroup,
  { targetHostname }: NormalizedVolumeMove,
): { readonly what: string; readonly changedAtMs: number } | undefined {
  for (const member of members.filter(({ names, service }) => names.length > 0 && !isJob(service.spec))) {
    const tasks = desiredTasksOf(tx, member);
    const placeholder = tasks.find(isPlaceholder);
    if (placeholder?.status.state === TaskState.READY) continue;
    if (placeholder !== undefined) {
      const { error } = placeholder.status;
      const what = `${targetHostname} to fetch the image of ${taskName(placeholder)}${error === "" ? "" : `: ${error}`}`;
      return { what, changedAtMs: placeholder.meta.updatedAtMs };
    }
    // After a failover, the old home's task stays until its successor has a node, and that waits for this move.
    const busy = tasks.find(
      ({ desiredState, nodeId }) =>
        nodeId !== "" && desiredState === TaskState.RUNNING && !isDown(tx.nodes.get(nodeId)),
    );
    if (busy === undefined) continue;
    const { spec, updateStatus } = member.service;
    const isStuck = isPaused(updateStatus) && !tasks.every(isServing);
    const advice = `, but its update is paused: fix the service, or run "tsswarm service rollback ${spec.name}"`;
    return { what: `${taskName(busy)} to be running and up to date${isStuck ? advice : ""}`, changedAtMs: 0 };
  }
  return undefined;
}

/** Returns what to wait for if stopping the group would leave a service with too few tasks. */
export function indispensable(tx: ReadTx, { members, source }: MoveGroup): string | undefined {
  if (isForceDrained(source)) return undefined;
  const pausing = tx.volumeMoves.all().filter(isPausing);
  const isStopping = (task: NormalizedTask): boolean =>
    pausing.some(({ sourceNodeId, volumes }) => task.nodeId === sourceNodeId && mountsAny(task, volumes));
  for (const [service, own] of Map.groupBy(members, (member) => member.service)) {
    const serving = tx.tasks.byService(service.id).filter((task) => isServing(task) && !isStopping(task));
    const left = serving.filter((task) => !own.some(({ slot }) => slot === task.slot)).length;
    // Slots that share a volume can only stop together.
    const least = Math.min(leastAvailable(service.spec), (replicasOf(service.spec) ?? 0) - own.length);
    if (left < serving.length && left < least) return `more tasks of ${service.spec.name} to run, to keep it available`;
  }
  return undefined;
}

export function stopLimitMs(tx: ReadTx, tasks: readonly NormalizedTask[]): number {
  const limits = tasks.map(({ serviceId, spec }) => {
    const service = tx.services.get(serviceId);
    return (spec.container.stopGraceMs ?? DEFAULTS.stopGraceMs) + (service === undefined ? 0 : routedDrainMs(service));
  });
  return Math.max(0, ...limits) + STOP_MARGIN_MS;
}

export type Arrival = { readonly error: string } | { readonly what: string } | undefined;

/** After the commit: returns undefined once the target has activated the volumes and runs their tasks. */
export function arrivalOf(tx: ReadTx, move: NormalizedVolumeMove): Arrival {
  const host = move.targetHostname;
  const target = tx.nodes.get(move.targetNodeId);
  if (target === undefined) return { error: `node ${host} was removed` };
  if (isDown(target)) return { error: `node ${host} is down` };
  for (const name of move.volumes) {
    const copy = tx.volumes.get(copyId({ name, nodeId: target.id }));
    if (copy === undefined || copy.stale) return { error: `volume ${name} on ${host} was removed or replaced` };
    if (!awaitsActivation(copy)) continue;
    const error = activationErrorOf(tx, copy);
    return error === "" ? { what: `${host} to activate volume ${name}` } : { error };
  }
  const arrivals = move.services
    .flatMap((name) => liveServiceNamed(tx, name) ?? [])
    .flatMap((service) => movedTasksOf(tx, move, service).flatMap((task) => taskArrival(task, move) ?? []));
  return arrivals.find((arrival) => "error" in arrival) ?? arrivals[0];
}

/** The newest task of each slot that uses the target's copies, unless an older one already runs there. */
function movedTasksOf(tx: ReadTx, move: NormalizedVolumeMove, service: NormalizedService): readonly NormalizedTask[] {
  const isMoved = (task: NormalizedTask): boolean =>
    task.meta.createdAtMs >= move.stoppedAtMs ||
    task.status.state < TaskState.ASSIGNED ||
    task.nodeId === move.targetNodeId;
  const needsTarget = (task: NormalizedTask): boolean =>
    (usesOf(service, task).length === 0 && partnersOf(tx, service).length > 0) ||
    requirementsOf(tx, service, task).some(({ name }) => move.volumes.includes(name));
  const tasks = tx.tasks
    .byService(service.id)
    .filter(
      (task) => task.desiredState < TaskState.REMOVE && !isPlaceholder(task) && isMoved(task) && needsTarget(task),
    )
    .sort((a, b) => a.generation - b.generation);
  return [...Map.groupBy(tasks, ({ slot }) => slot).values()].flatMap((slot) => slot.find(isServing) ?? slot.slice(-1));
}

function taskArrival(task: NormalizedTask, { targetHostname, targetNodeId }: NormalizedVolumeMove): Arrival {
  const { desiredState, jobIteration, nodeId, quickFailures, status } = task;
  const name = taskName(task);
  if (nodeId === targetNodeId && (jobIteration > 0 || isServing(task))) return undefined;
  if (!wantsToRun(desiredState))
    return nodeId === targetNodeId && isFailed(status.state) ? { error: `${name} failed: ${status.error}` } : undefined;
  if (isFailed(status.state) && quickFailures >= FAILURES_MAX - 1)
    return { error: `${name} keeps failing: ${status.error}` };
  const obstacle = volumeErrorOf(task);
  return { what: `${name} to start on ${targetHostname}${obstacle === undefined ? "" : `: ${obstacle}`}` };
}
