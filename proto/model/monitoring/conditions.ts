// The conditions that raise alerts and that the dashboard lists as needing attention. Pure.

import type { UnixMs } from "../../base/clock.ts";
import { isReason } from "../../base/reason.ts";
import { NodeStatus_State, type NodeStatus } from "../../gen/objects.ts";
import type { Deployment } from "../../gen/stacks.ts";
import { nodeName } from "../node.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../objects.ts";
import { DeploymentState } from "../service/stack.ts";
import { isPaused, isUpdateInProgress, stoppedByFailures } from "../service/update-plan.ts";
import { exitedEarly } from "../task/early-exit.ts";
import { TaskState, isFailed, wantsToRun } from "../task/state.ts";
import { isContainerLost } from "../task/status.ts";
import { isOneOff } from "../service/one-off.ts";

/** "undecided" neither raises nor resolves an alert. */
export type Finding = "well" | "undecided" | AlertCondition;

export interface AlertCondition {
  readonly objectName: string;
  readonly reason: string;
  readonly occurrence?: string;
  /** The failed task that shows the cause. */
  readonly taskId?: string | undefined;
}

/** The status message of a node that is down because it left. */
export const LEFT_MESSAGE = "the node has left the cluster";

export function hasLeftCluster({ why }: NodeStatus): boolean {
  return isReason(why, "node-left");
}

/**
 * A crash loop is this many failures of one slot, each soon after its start or all within the window. It ends when a
 * task keeps running.
 */
const FAILURES = 3;
const WINDOW_MS = 600_000;
const STEADY_MS = 300_000;

export function nodeDown(node: NormalizedNode | undefined): Finding {
  if (node?.status.state === NodeStatus_State.UNKNOWN) return "undecided";
  if (node?.status.state !== NodeStatus_State.DOWN || hasLeftCluster(node.status)) return "well";
  // A host that comes back locked needs the operator again.
  return {
    objectName: nodeName(node),
    reason: node.status.message,
    ...(node.status.locked === true && { occurrence: "locked" }),
  };
}

export function diskFull(node: NormalizedNode | undefined): Finding {
  return node?.description.diskNearlyFull === true ? { objectName: nodeName(node), reason: "" } : "well";
}

export function memoryFull(node: NormalizedNode | undefined): Finding {
  if (node?.memoryNearlyFull !== true || hasLeftCluster(node.status)) return "well";
  return {
    objectName: nodeName(node),
    reason: 'its memory is nearly full; run "tsswarm stats" there to see what uses it',
  };
}

export function crashLoop(
  service: NormalizedService | undefined,
  tasks: readonly NormalizedTask[],
  now: UnixMs,
): Finding {
  if (service === undefined || service.pendingDelete || isOneOff(service.spec) || !tasks.some(suggestsCrashLoop))
    return "well";
  for (const slot of Map.groupBy(tasks, (task) => task.slot || task.nodeId).values()) {
    const [newest] = slot.sort((a, b) => b.generation - a.generation);
    if (
      newest === undefined ||
      !isUnsettled(newest, now) ||
      newest.jobIteration !== (service.jobStatus?.iteration ?? 0)
    )
      continue;
    const failed = slot.filter((task) => hasCrashed(task) && task.specVersion === newest.specVersion);
    // A container that was lost with its host says nothing about the service, unless that happens at each start.
    const recent = failed.filter(
      (task) => !isContainerLost(task.status) && task.endedAtMs > newest.meta.createdAtMs - WINDOW_MS,
    );
    if (Math.max(newest.quickFailures, recent.length) >= FAILURES)
      return { objectName: service.spec.name, reason: exitReason(failed[0]), taskId: failed[0]?.id };
  }
  return "well";
}

/** A service without such a task is not in a crash loop. */
export function suggestsCrashLoop(task: NormalizedTask): boolean {
  return hasCrashed(task) || task.quickFailures >= FAILURES;
}

/** Whether the task has crashed (possibly with no restarts left) or has not yet run long enough to count as stable. */
function isUnsettled(task: NormalizedTask, now: UnixMs): boolean {
  if (hasCrashed(task)) return task.desiredState !== TaskState.REMOVE;
  if (!wantsToRun(task.desiredState) || task.status.state > TaskState.RUNNING) return false;
  return task.status.state < TaskState.RUNNING || now - task.runningAtMs < STEADY_MS;
}

function hasCrashed(task: NormalizedTask): boolean {
  return isFailed(task.status.state) || (task.jobIteration === 0 && exitedEarly(task));
}

function exitReason(task: NormalizedTask | undefined): string {
  return task?.status.state === TaskState.COMPLETE
    ? "it exits with code 0 right after starting"
    : (task?.status.error ?? "");
}

export function updateFailed(service: NormalizedService | undefined): Finding {
  if (service?.updateStatus === undefined || service.pendingDelete) return "well";
  const { spec, updateStatus: status } = service;
  if (stoppedByFailures(status)) return { objectName: spec.name, reason: status.reason, occurrence: status.reason };
  return isUpdateInProgress(status) || isPaused(status) ? "undecided" : "well";
}

/** Takes a stack's newest completely stored deployment. */
export function deployFailed(deployment: Deployment | undefined): Finding {
  if (deployment === undefined || deployment.state === DeploymentState.COMPLETE) return "well";
  const { id, isRemoval, reason, stack, state } = deployment;
  const isStuck = state === DeploymentState.FAILED;
  const isAskedFor = isReason(deployment.why, isStuck ? "stack-removed" : "cancelled");
  if (reason === "" || isRemoval || isAskedFor) return "undecided";
  // A rollback that also fails is a new occurrence.
  return { objectName: stack, reason, occurrence: isStuck ? `${id} stuck` : id };
}
