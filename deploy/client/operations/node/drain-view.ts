// Computes the remaining work of a drain and what blocks it. Pure.

import { DRAIN_CAUSE, VOLUME_CAUSE } from "../../../../proto/model/service/move-plan.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { mayBeDraining } from "../../../../proto/model/routes/drain.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { hasTaskReason } from "../../../../proto/model/task/status.ts";
import { volumeErrorOf } from "../../../../proto/model/volume/wait.ts";
import { awaitsPorts } from "../../../../proto/model/routes/closed-ports.ts";

/** After this many consecutive failures, a replacement task is not expected to start. */
const FAILURES_MAX = 3;
const MOVE_CAUSES = [DRAIN_CAUSE, VOLUME_CAUSE];

export interface DrainView {
  /** The number of tasks that have not yet stopped on the drained nodes. */
  readonly left: number;
  /** The names of stopped tasks whose replacements are not running yet. */
  readonly stopped: readonly string[];
  /** A line for each remaining or stopped task that is blocked. */
  readonly blocked: readonly string[];
  /** Whether tasks remain and none can move without an operator's help. */
  readonly isStuck: boolean;
  /** The services of the tasks that are stopping and may still be finishing their requests. */
  readonly drainingServiceIds: readonly string[];
  /** The services of the tasks or replacements that have not opened their routed ports yet. */
  readonly startingServiceIds: readonly string[];
  /** Changes whenever one of these tasks makes progress. */
  readonly progress: string;
}

/** A task on a drained node and its replacement. */
interface Move {
  readonly task: NormalizedTask;
  readonly successor: NormalizedTask | undefined;
}

/** `names` maps the IDs of the drained nodes to display names. */
export function drainView(
  names: ReadonlyMap<string, string>,
  tasks: readonly NormalizedTask[],
  force = false,
): DrainView {
  const isThere = ({ nodeId, status }: NormalizedTask): boolean =>
    names.has(nodeId) && status.state >= TaskState.ASSIGNED;
  const slots = Map.groupBy(
    tasks.toSorted((a, b) => a.generation - b.generation),
    ({ nodeId, serviceId, slot }) => `${serviceId}.${slot === 0 ? nodeId : slot}`,
  );
  const moves = [...slots.values()].flatMap((slot) => movesOf(slot, { isThere, force }));
  const stuckServices = new Set(moves.filter(isStuckMove).map(({ task }) => task.serviceId));
  const blocked = moves.flatMap((move) => {
    const { nodeId, status } = move.task;
    const reason = reasonOf(move);
    const where = `${isTerminal(status.state) ? "stopped " : ""}on ${names.get(nodeId) ?? nodeId}`;
    return reason === "" ? [] : `${taskName(move.task)} ${where}: ${reason}`;
  });
  const stopped = moves.filter(({ task }) => isTerminal(task.status.state)).map(({ task }) => taskName(task));
  return {
    left: moves.length - stopped.length,
    stopped: stopped.sort(),
    blocked: blocked.sort(),
    isStuck:
      moves.length > 0 &&
      moves.every((move) => isStuckMove(move) || (waitsForOthers(move) && stuckServices.has(move.task.serviceId))),
    drainingServiceIds: [...new Set(moves.flatMap(({ task }) => (mayBeDraining(task) ? task.serviceId : [])))],
    startingServiceIds: [
      ...new Set(moves.flatMap(({ successor, task }) => (awaitsPorts(successor ?? task) ? task.serviceId : []))),
    ],
    progress: moves
      .map(({ successor: next, task }) => [task.id, task.desiredState, next?.status.state, next?.status.message])
      .join(),
  };
}

/** `slot` holds one slot's tasks, oldest first. */
function movesOf(
  slot: readonly NormalizedTask[],
  { force, isThere }: { readonly force: boolean; readonly isThere: (task: NormalizedTask) => boolean },
): readonly Move[] {
  const current = slot.findLast(({ desiredState }) => wantsToRun(desiredState));
  const left = slot.filter((task) => isThere(task) && !isTerminal(task.status.state));
  if (left.length > 0) return left.map((task) => ({ task, successor: current === task ? undefined : current }));
  if (current === undefined || current.status.state === TaskState.RUNNING) return [];
  const task = slot.findLast((each) => each !== current && each.runningAtMs > 0);
  if (task === undefined || !isThere(task) || current.status.state === TaskState.COMPLETE) return [];
  // A slot may be down for another reason, such as a restart delay or a failed update. Replacements in a forced drain
  // have no `cause`.
  const wasMoved = force
    ? task.status.state === TaskState.SHUTDOWN
    : slot.some(({ cause, generation }) => generation > task.generation && MOVE_CAUSES.includes(cause));
  return wasMoved || volumeErrorOf(current) !== undefined ? [{ task, successor: current }] : [];
}

function isStuckMove({ successor, task }: Move): boolean {
  const isStopping = !wantsToRun(task.desiredState) && !isTerminal(task.status.state);
  if (successor === undefined || isStopping) return false;
  if (volumeErrorOf(successor) !== undefined || successor.quickFailures >= FAILURES_MAX) return true;
  return successor.status.state < TaskState.ASSIGNED && hasTaskReason(successor.status, "no-suitable-node");
}

function waitsForOthers({ successor, task }: Move): boolean {
  return wantsToRun(task.desiredState) && (successor === undefined || successor.status.state === TaskState.READY);
}

/** Returns an empty string if the move is not blocked. */
function reasonOf(move: Move): string {
  const { successor, task } = move;
  if (!wantsToRun(task.desiredState) && !isTerminal(task.status.state)) return "";
  if (successor !== undefined && successor.status.error !== "") return successor.status.error;
  if (successor !== undefined && successor.quickFailures > 0)
    return `its replacements keep failing: see "tsswarm why ${taskName(task)}"`;
  if (successor === undefined && task.jobIteration > 0) return "the job fits on no other node, so it finishes here";
  if (successor === undefined && task.status.state < TaskState.RUNNING)
    return `it moves once it has started${task.status.error === "" ? "" : `: ${task.status.error}`}`;
  return waitsForOthers(move) ? "waiting for other tasks to move, to keep the service available" : "";
}
