// Waits until the tasks that a restore has stopped serve again. The leader starts them whether or not anyone waits.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { VolumeRestore } from "../../../../proto/gen/backups.ts";
import { StoreChange_Action } from "../../../../proto/gen/control.ts";
import { type NormalizedTask, normalizeTask } from "../../../../proto/model/objects.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { isUnschedulable } from "../../../../proto/model/task/slots.ts";
import { TaskState, isFailed, isServing, wantsToRun } from "../../../../proto/model/task/state.ts";
import { mountsAny } from "../../../../proto/model/volume/storage.ts";
import { lostContact, watch } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import type { JobProgress } from "./backup.ts";

const WAIT_MAX_MS = 600_000;
const UNSCHEDULED_MAX_MS = 60_000;
const FAILURES_MAX = 3;
const TICK_MS = 1_000;

/** `restore` is complete. Throws FailedPrecondition if a task does not start. */
export async function untilRestarted(
  client: OperationClient,
  { nodeId, phaseAtMs, services, volume }: VolumeRestore,
  onProgress: OnProgress<JobProgress>,
): Promise<void> {
  const tasks = new Map<string, NormalizedTask>();
  const isAffected = (task: NormalizedTask): boolean =>
    task.jobIteration === 0 &&
    task.desiredState < TaskState.REMOVE &&
    // Another service may be waiting for its own volume of this name.
    (task.nodeId === "" ? services.length === 0 || services.includes(task.serviceName) : task.nodeId === nodeId) &&
    (wantsToRun(task.desiredState) || (isFailed(task.status.state) && task.endedAtMs >= phaseAtMs)) &&
    mountsAny(task, [volume]);
  const outageError = lostContact(`volume ${volume} is restored, and its tasks start when they are back`);
  await watch(client, { kinds: ["task"], tickMs: TICK_MS, outageError }, ({ changes, isSnapshot }, elapsedMs) => {
    if (isSnapshot) tasks.clear();
    for (const { action, object } of changes) {
      if (object?.$case !== "task") continue;
      const task = normalizeTask(object.value);
      if (action !== StoreChange_Action.REMOVE && isAffected(task)) tasks.set(task.id, task);
      else tasks.delete(task.id);
    }
    const late = [...Map.groupBy(tasks.values(), taskName)].filter(([, slot]) => !slot.some(isServing));
    for (const [name, slot] of late) {
      const problem = problemOf(slot, elapsedMs);
      if (problem === undefined) continue;
      const advice = `run "tsswarm why ${slot[0]?.serviceName}"`;
      throw preconditionError(`volume ${volume} is restored, but task ${name} ${problem}; ${advice}`);
    }
    if (late[0] === undefined) return true;
    onProgress({ kind: "job", doneBytes: 0, totalBytes: 0, waiting: `task ${late[0][0]} is starting` });
    return undefined;
  });
}

function problemOf(slot: readonly NormalizedTask[], elapsedMs: number): string | undefined {
  const failed = slot.filter(({ status }) => isFailed(status.state));
  const next = slot.find(({ desiredState }) => wantsToRun(desiredState));
  if (next === undefined || failed.length >= FAILURES_MAX) return `failed: ${failed.at(-1)?.status.error}`;
  if (isUnschedulable(next) && elapsedMs >= UNSCHEDULED_MAX_MS) return `cannot start: ${next.status.error}`;
  return elapsedMs >= WAIT_MAX_MS ? `has not started after ${WAIT_MAX_MS / 60_000} minutes` : undefined;
}
