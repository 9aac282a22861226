// Explains in one sentence what a task is waiting for: a node, its restart delay, its predecessor or its own startup.
// The explanation is empty for a healthy task.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { printDuration } from "../../../proto/base/units.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { APPLY_COMMAND } from "../../../proto/model/restore.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { TaskState, isTerminal, taskStateName, wantsToRun, isServing } from "../../../proto/model/task/state.ts";
import { isPulling, hasTaskReason } from "../../../proto/model/task/status.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import { predecessorOf } from "../../mechanisms/placement/standby.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { moveAwaitedBy, waitingForMove } from "../../mechanisms/volumes/moves/tasks.ts";
import { earlierWriters, waitingFor } from "../../mechanisms/volumes/writers.ts";
import { whyAwaitsFiles } from "../../mechanisms/volumes/sent-files.ts";
import { whyAwaitsRelease } from "../../mechanisms/volumes/release-holds.ts";

export function reasonFor(view: ReadTx, task: NormalizedTask, now: UnixMs): string {
  const { state, error, message } = task.status;
  if (isTerminal(state)) return ended(task);
  if (!wantsToRun(task.desiredState))
    return state < TaskState.ASSIGNED ? "it is no longer needed" : `it is being stopped${on(view, task)}`;
  if (task.kept !== undefined) return `it differs from the restored backup, and runs until ${APPLY_COMMAND}`;
  const waits = state < TaskState.STARTING ? waitsFor(view, task, now) : "";
  if (state < TaskState.ASSIGNED) return error || waits || `it is waiting to be scheduled: ${message}`;
  const silent = nodeProblem(view, task);
  if (silent !== "") return silent;
  if (waits !== "") return waits;
  if (state === TaskState.RUNNING) return error || (task.volumes?.warning ?? "");
  const { networkOf } = task.spec;
  if (networkOf !== undefined && state === TaskState.STARTING && !hasRunningTarget(view, task))
    return `it shares the network of service ${networkOf.service}, which is not running yet${on(view, task)}`;
  const doing = isPulling(task.status) ? `, ${message}` : "";
  return `it is ${taskStateName(state)}${on(view, task)}${doing}${error === "" ? "" : `: ${error}`}`;
}

function hasRunningTarget(view: ReadTx, { nodeId, spec }: NormalizedTask): boolean {
  return view.tasks.byNode(nodeId).some((task) => task.serviceName === spec.networkOf?.service && isServing(task));
}

function ended({ status }: NormalizedTask): string {
  if (hasTaskReason(status, "network-lost")) return "it was stopped with the task whose network it shared";
  if (hasTaskReason(status, "volume-refilled")) return "it was stopped for a shared volume to get a new image's files";
  const { container, error } = status;
  const code = container?.exitCode === undefined ? "" : ` with exit code ${container.exitCode}`;
  const memory = container?.oomKilled === true ? ", killed because it was out of memory" : "";
  return `it ended (${taskStateName(status.state)})${code}${memory}${error === "" ? "" : `: ${error}`}`;
}

/** Explains why a task whose desired state is READY may not start yet. */
function waitsFor(view: ReadTx, task: NormalizedTask, now: UnixMs): string {
  if (task.desiredState !== TaskState.READY) return "";
  if (task.notBeforeMs > now)
    return `it is waiting for its restart delay: ${printDuration(task.notBeforeMs - now)} left`;
  const service = view.services.get(task.serviceId);
  const move = service === undefined || !isPlaceholder(task) ? undefined : moveAwaitedBy(view, service, task);
  if (move !== undefined) return `${waitingForMove(move)}; it only fetches the image and reserves resources there`;
  const [writer] = service === undefined ? [] : earlierWriters(view, service, task);
  if (writer !== undefined) return waitingFor(writer).reason;
  const data = whyAwaitsFiles(view, task) ?? whyAwaitsRelease(view, task);
  if (data !== undefined) return data;
  const predecessor = predecessorOf(view, task);
  if (predecessor !== undefined && task.status.state === TaskState.READY)
    return `it is prepared, and the previous task ${predecessor.id} stops when the update reaches it`;
  const before = view.tasks
    .bySlot(task)
    .find(
      ({ id, status }) =>
        id !== task.id && id !== predecessor?.id && status.state >= TaskState.ASSIGNED && !isTerminal(status.state),
    );
  return before === undefined ? "" : `it is waiting for the previous task ${before.id} to stop${on(view, before)}`;
}

function nodeProblem(view: ReadTx, task: NormalizedTask): string {
  const node = view.nodes.get(task.nodeId);
  if (node === undefined) return `its node ${task.nodeId} was removed`;
  if (node.status.state === NodeStatus_State.READY) return "";
  const down = isDown(node);
  const what = down ? "is down" : "has not reported since the current leader was elected";
  const fate = task.status.state === TaskState.RUNNING ? "; the task may still be running there" : "";
  return `node ${nodeName(node)} ${what}${node.status.message === "" ? "" : ` (${node.status.message})`}${fate}`;
}

function on(view: ReadTx, task: NormalizedTask): string {
  const node = view.nodes.get(task.nodeId);
  return node === undefined ? "" : ` on ${nodeName(node)} (${taskName(task)})`;
}
