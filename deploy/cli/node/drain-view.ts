// What is left to do on nodes that are drained, and what holds it up. Pure.

import { DRAIN_CAUSE, VOLUME_CAUSE } from "../../../proto/model/move-plan.ts";
import type { WholeTask } from "../../../proto/model/objects.ts";
import { taskName } from "../../../proto/model/task-name.ts";
import { TaskState, isEnded, wantsToRun } from "../../../proto/model/task-state.ts";
import { volumeObstacleOf } from "../../../proto/model/volume-wait.ts";

/** Failures in a row after which a successor is not expected to come up. */
const FAILURES_MAX = 3;
const MOVE_CAUSES = [DRAIN_CAUSE, VOLUME_CAUSE];

export interface DrainView {
  /** Tasks that have not ended there. */
  readonly left: number;
  /** Names of the tasks that have stopped there and whose successors do not run yet. */
  readonly stopped: readonly string[];
  /** A line for each of both kinds that waits for something. */
  readonly blocked: readonly string[];
  /** Something is left, and none of it will move without an operator. */
  readonly isStuck: boolean;
  /** Changes whenever one of these tasks makes progress. */
  readonly progress: string;
}

/** A task of a drained node, and the one that is to take its place. */
interface Move {
  readonly task: WholeTask;
  readonly successor: WholeTask | undefined;
}

/** `names`: what people call the nodes, by id. */
export function drainView(names: ReadonlyMap<string, string>, tasks: readonly WholeTask[], force = false): DrainView {
  const isThere = ({ nodeId, status }: WholeTask): boolean => names.has(nodeId) && status.state >= TaskState.ASSIGNED;
  const slots = Map.groupBy(
    tasks.toSorted((a, b) => a.generation - b.generation),
    ({ nodeId, serviceId, slot }) => `${serviceId}.${slot === 0 ? nodeId : slot}`,
  );
  const moves = [...slots.values()].flatMap((slot) => movesOf(slot, { isThere, force }));
  const stuckServices = new Set(moves.filter(isHopeless).map(({ task }) => task.serviceId));
  const blocked = moves.flatMap((move) => {
    const { nodeId, status } = move.task;
    const reason = reasonOf(move);
    const where = `${isEnded(status.state) ? "stopped " : ""}on ${names.get(nodeId) ?? nodeId}`;
    return reason === "" ? [] : `${taskName(move.task)} ${where}: ${reason}`;
  });
  const stopped = moves.filter(({ task }) => isEnded(task.status.state)).map(({ task }) => taskName(task));
  return {
    left: moves.length - stopped.length,
    stopped: stopped.sort(),
    blocked: blocked.sort(),
    isStuck:
      moves.length > 0 &&
      moves.every((move) => isHopeless(move) || (waitsForOthers(move) && stuckServices.has(move.task.serviceId))),
    progress: moves
      .flatMap(({ successor, task }) => [
        task.id,
        task.desiredState,
        successor?.status.state,
        successor?.status.message,
      ])
      .join(),
  };
}

/** `slot`: its tasks, oldest first. */
function movesOf(
  slot: readonly WholeTask[],
  { force, isThere }: { readonly force: boolean; readonly isThere: (task: WholeTask) => boolean },
): readonly Move[] {
  const current = slot.findLast(({ desiredState }) => wantsToRun(desiredState));
  const left = slot.filter((task) => isThere(task) && !isEnded(task.status.state));
  if (left.length > 0) return left.map((task) => ({ task, successor: current === task ? undefined : current }));
  if (current === undefined || current.status.state === TaskState.RUNNING) return [];
  const task = slot.findLast((each) => each !== current && each.runningAtMs > 0);
  if (task === undefined || !isThere(task) || current.status.state === TaskState.COMPLETE) return [];
  // A slot may be down for another reason, such as a restart delay or a failed update. Successors of a forced drain have no cause.
  const wasMoved = force
    ? task.status.state === TaskState.SHUTDOWN
    : slot.some(({ cause, generation }) => generation > task.generation && MOVE_CAUSES.includes(cause));
  return wasMoved || volumeObstacleOf(current) !== undefined ? [{ task, successor: current }] : [];
}

function isHopeless({ successor, task }: Move): boolean {
  const isStopping = !wantsToRun(task.desiredState) && !isEnded(task.status.state);
  if (successor === undefined || isStopping) return false;
  if (volumeObstacleOf(successor) !== undefined || successor.quickFailures >= FAILURES_MAX) return true;
  return successor.status.state < TaskState.ASSIGNED && successor.status.error.startsWith("no suitable node");
}

function waitsForOthers({ successor, task }: Move): boolean {
  return wantsToRun(task.desiredState) && (successor === undefined || successor.status.state === TaskState.READY);
}

/** Empty: it is on its way. */
function reasonOf(move: Move): string {
  const { successor, task } = move;
  if (!wantsToRun(task.desiredState) && !isEnded(task.status.state)) return "";
  if (successor !== undefined && successor.status.error !== "") return successor.status.error;
  if (successor !== undefined && successor.quickFailures > 0)
    return `its successors fail: "tsswarm why ${taskName(task)}" says why`;
  return waitsForOthers(move) ? "waits for other tasks of its service, which are to stay available" : "";
}
