// Detects alert conditions from the stored state alone, so that every leader reaches the same result.

import type { UnixMs } from "../../proto/base/clock.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { nodeName } from "../../proto/model/node-name.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { DeploymentState } from "../../proto/model/service/stack.ts";
import { TaskState, isFailed, wantsToRun } from "../../proto/model/task/state.ts";
import { isPaused, isUpdateInProgress, stoppedByFailures } from "../../proto/model/service/update-plan.ts";
import type { AlertEvent } from "../../proto/model/monitoring/webhook.ts";
import { CANCELLED_BY, IS_REMOVING, deploymentOf } from "../control/stack/deployments.ts";
import { LEFT_MESSAGE } from "../dispatcher/liveness/node-liveness.ts";
import { exitedEarly } from "../orchestrator/restart-policy.ts";
import type { StoreEvent } from "../store/events.ts";
import { slotKey } from "../store/slot-name.ts";
import type { ReadTx } from "../store/tx.ts";

/** "undecided" neither raises nor resolves an alert. */
export type Finding = "well" | "undecided" | AlertCondition;

export interface AlertCondition {
  readonly objectName: string;
  readonly reason: string;
  readonly occurrence?: string;
}

export interface Check {
  readonly event: AlertEvent;
  readonly objectType: "node" | "service" | "stack";
  readonly find: (view: ReadTx, id: string, now: UnixMs) => Finding;
  /** How often to recheck a condition that can clear with time alone. */
  readonly everyMs?: number;
}

export const CHECKS: readonly Check[] = [
  { event: "node-down", objectType: "node", find: nodeDown },
  { event: "disk", objectType: "node", find: diskFull },
  { event: "crash-loop", objectType: "service", find: crashLoop, everyMs: 30_000 },
  { event: "update-failed", objectType: "service", find: updateFailed },
  { event: "update-failed", objectType: "stack", find: deployFailed },
];

/**
 * A crash loop is this many failures of one slot, each soon after its start or all within the window. It ends when a
 * task keeps running.
 */
const FAILURES = 3;
const WINDOW_MS = 600_000;
const STEADY_MS = 300_000;

/** Returns the object that must be rechecked after a change. */
export function affectedObject({
  kind,
  object,
}: StoreEvent): { readonly type: string; readonly id: string } | undefined {
  if (kind === "node" || kind === "service") return { type: kind, id: object.id };
  if (kind === "deployment") return { type: "stack", id: object.stack };
  if (kind === "task" && (hasCrashed(object) || object.quickFailures >= FAILURES))
    return { type: "service", id: object.serviceId };
  return undefined;
}

function nodeDown(view: ReadTx, id: string): Finding {
  const node = view.nodes.get(id);
  if (node?.status.state === NodeStatus_State.UNKNOWN) return "undecided";
  if (node?.status.state !== NodeStatus_State.DOWN || node.status.message === LEFT_MESSAGE) return "well";
  return { objectName: nodeName(node), reason: node.status.message };
}

function diskFull(view: ReadTx, id: string): Finding {
  const node = view.nodes.get(id);
  return node?.description.diskNearlyFull === true ? { objectName: nodeName(node), reason: "" } : "well";
}

function crashLoop(view: ReadTx, id: string, now: UnixMs): Finding {
  const service = view.services.get(id);
  if (service === undefined || service.pendingDelete) return "well";
  for (const slot of Map.groupBy(view.tasks.byService(id), slotKey).values()) {
    const [newest] = slot.sort((a, b) => b.generation - a.generation);
    if (
      newest === undefined ||
      !isUnsettled(newest, now) ||
      newest.jobIteration !== (service.jobStatus?.iteration ?? 0)
    )
      continue;
    const failed = slot.filter((task) => hasCrashed(task) && task.specVersion === newest.specVersion);
    const recent = failed.filter((task) => task.endedAtMs > newest.meta.createdAtMs - WINDOW_MS);
    if (Math.max(newest.quickFailures, recent.length) >= FAILURES)
      return { objectName: service.spec.name, reason: exitReason(failed[0]) };
  }
  return "well";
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

function updateFailed(view: ReadTx, id: string): Finding {
  const service = view.services.get(id);
  if (service?.updateStatus === undefined || service.pendingDelete) return "well";
  const { spec, updateStatus: status } = service;
  if (stoppedByFailures(status)) return { objectName: spec.name, reason: status.reason, occurrence: status.reason };
  return isUpdateInProgress(status) || isPaused(status) ? "undecided" : "well";
}

function deployFailed(view: ReadTx, stack: string): Finding {
  const deployment = deploymentOf(view, { stack, requestId: "" });
  if (deployment === undefined || deployment.state === DeploymentState.COMPLETE) return "well";
  const { id, isRemoval, reason, state } = deployment;
  const isStuck = state === DeploymentState.FAILED;
  const isAskedFor = isStuck ? reason.endsWith(IS_REMOVING) : reason.startsWith(CANCELLED_BY);
  if (reason === "" || isRemoval || isAskedFor) return "undecided";
  // A rollback that also fails is a new occurrence.
  return { objectName: stack, reason, occurrence: isStuck ? `${id} stuck` : id };
}
