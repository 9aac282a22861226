// Decides which tasks move before their host shuts down: those whose service would otherwise have no running replica.
// The drain pass moves them while the agent waits. The agent stops all other tasks, and the restart pass replaces them,
// unless their service waits for the node.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { disconnectDeadline, waitsForDownNode } from "../../../proto/model/service/disconnect.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { drainsStopFirst } from "../../../proto/model/service/move-plan.ts";
import { TaskState, isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import { isStoppedByHost } from "../../../proto/model/task/status.ts";
import { hasExclusiveData } from "../../../proto/model/volume/storage.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { awaitsPorts } from "../../../proto/model/routes/closed-ports.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { awaitsShutdownMove } from "../volumes/failover/shutdown.ts";
import { staysForReboot } from "../volumes/reboot-hold.ts";
import { hasStaticAddress } from "./new-task.ts";
import { slotOf } from "./slots.ts";

/** Whether a successor should start on another node before this task stops. */
export function movesBeforeShutdown(tx: ReadTx, task: NormalizedTask, service: NormalizedService): boolean {
  if (!isOnStoppingNode(tx, task) || !isServing(task) || !canMoveBeforeShutdown(task, service)) return false;
  if (staysForReboot(tx, task, service)) return false;
  return !tx.tasks
    .byService(service.id)
    .some((other) => isServing(other) && !isOnStoppingNode(tx, other) && !isOnDownNode(tx, other));
}

/** Only a move in which the two tasks overlap avoids an outage. */
export function canMoveBeforeShutdown(task: NormalizedTask, service: NormalizedService): boolean {
  if (replicasOf(service.spec) === undefined) return false;
  return !drainsStopFirst(service.spec) && !hasStaticAddress(service, task) && !awaitsBoot(service);
}

/** Whether the node should delay stopping its tasks, because one is moving and its successor can still start. */
export function hasMovingTasks(tx: ReadTx, node: NormalizedNode): boolean {
  if (!node.description.shuttingDown) return false;
  if (awaitsShutdownMove(tx, node)) return true;
  return tx.tasks.byNode(node.id).some((task) => {
    const service = tx.services.get(task.serviceId);
    if (service === undefined || service.pendingDelete || !movesBeforeShutdown(tx, task, service)) return false;
    const newest = slotOf(tx, task)?.tasks.at(-1);
    return newest !== undefined && (newest.id === task.id || isComingUp(tx, newest));
  });
}

/**
 * Returns until when a task that was stopped with its host gets no successor, or -Infinity if it gets one now. A
 * successor would start without the task's data as soon as the node is down.
 */
export function awaitsBootUntil(tx: ReadTx, task: NormalizedTask, service: NormalizedService): UnixMs {
  const node = tx.nodes.get(task.nodeId);
  if (node?.description.shuttingDown !== true || !isStoppedByHost(task.status)) return -Infinity;
  const isFit = node.spec.availability !== NodeSpec_Availability.DRAIN && meetsPlacement(node, task.spec.placement);
  if (isFit && staysForReboot(tx, task, service)) return Infinity;
  return isFit && awaitsBoot(service) ? disconnectDeadline(service.spec, node) : -Infinity;
}

/** `--on-disconnect` also covers a planned reboot, but only for data: other tasks move without an outage. */
function awaitsBoot({ spec }: NormalizedService): boolean {
  return replicasOf(spec) !== undefined && waitsForDownNode(spec) && hasExclusiveData(spec);
}

function isComingUp(tx: ReadTx, task: NormalizedTask): boolean {
  const { desiredState, quickFailures, status } = task;
  if (!wantsToRun(desiredState) || status.state >= TaskState.RUNNING) return false;
  if (status.error !== "" && !awaitsPorts(task)) return false;
  return quickFailures === 0 && !isOnStoppingNode(tx, task) && !isOnDownNode(tx, task);
}

function isOnStoppingNode(tx: ReadTx, { nodeId }: NormalizedTask): boolean {
  return tx.nodes.get(nodeId)?.description.shuttingDown === true;
}
