// Decides whether a node kept its tasks through an upgrade.

import type { NodeBaseline, NodeBaseline_Task } from "../../../../proto/gen/maintenance.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { TaskState, isFailed } from "../../../../proto/model/task/state.ts";
import { isStoppedByNode } from "../../../../proto/model/task/status.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import { slotKey } from "../../../persistence/store/slot-name.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";

const TASKS_MAX = 200;
/** A task that follows a failure may be part of a crash loop until it has run this long. */
const RECOVERED_MS = 3_600_000;

/** The tasks that are expected to keep running. */
export function steadyTasks(tx: WriteTx, nodeId: string, monitorMs: number): readonly NodeBaseline_Task[] {
  const isSteady = ({ desiredState, restarts, runningAtMs, serviceId, status }: NormalizedTask): boolean => {
    const service = liveService(tx, serviceId);
    if (service === undefined || isJob(service.spec)) return false;
    const isRunning = desiredState === TaskState.RUNNING && status.state === TaskState.RUNNING;
    return isRunning && tx.atMs - runningAtMs >= (restarts > 0 ? RECOVERED_MS : monitorMs);
  };
  return tx.tasks
    .byNode(nodeId)
    .filter(isSteady)
    .slice(0, TASKS_MAX)
    .map((task) => ({ id: task.id, slotKey: slotKey(task), specVersion: task.specVersion, restarts: task.restarts }));
}

/**
 * Names a task that failed. One that completed, or that was stopped by a deploy, scaling or a drain, does not count.
 */
export function lostTask(view: ReadTx, baseline: NodeBaseline | undefined): string | undefined {
  for (const { id, restarts, slotKey: slot, specVersion } of baseline?.tasks ?? []) {
    const task = view.tasks.get(id);
    // With a short task history, a failed task may already be deleted. Then only its successor's restart count shows
    // the failure.
    const witness =
      task ?? view.tasks.bySlot(slot).find((each) => each.specVersion === specVersion && each.restarts > restarts);
    if (witness === undefined || liveService(view, witness.serviceId)?.specVersion !== specVersion) continue;
    if (task === undefined || hasFailed(task)) return taskName(witness);
  }
  return undefined;
}

function hasFailed({ desiredState, status }: NormalizedTask): boolean {
  return desiredState !== TaskState.REMOVE && (isFailed(status.state) || isStoppedByNode(status));
}
