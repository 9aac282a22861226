// Keeps a failed change that cannot be undone from going any further.

import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { withReplicaCount } from "../../../proto/model/service/autoscale.ts";
import { isJob, replicasOf, scheduleOf } from "../../../proto/model/service/mode.ts";
import { UPDATE_CAUSE, isUpdateInProgress, skippedSlots } from "../../../proto/model/service/update-plan.ts";
import { TaskState, isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { halted } from "./halted.ts";
import type { RollbackDeps } from "./image.ts";
import { whyNoRollback } from "./rollback-checks.ts";
import { paused } from "./steer-update.ts";
import { withSpec } from "./update-service.ts";

interface FailedChange {
  readonly service: NormalizedService;
  /** Undefined if the change created the service. */
  readonly earlier: NormalizedServiceSpec | undefined;
}

/** Ends a job's run. Otherwise pauses the update, and takes back added replicas that do not run. */
export function stoppedChange(deps: RollbackDeps, tx: WriteTx, change: FailedChange): NormalizedService {
  const { service } = change;
  if (isJob(service.spec)) return withoutRun(tx, service);
  const scaled = withoutIdleReplicas(deps, tx, change);
  const { updateStatus: status } = service;
  const isUnfinished = withdrawSuccessors(tx, service) > 0 && status !== undefined && skippedSlots(status);
  if (status === undefined || !(isUnfinished || isUpdateInProgress(status))) return scaled;
  return { ...scaled, updateStatus: { ...paused(status, "because its command failed"), completedAtMs: 0 } };
}

/**
 * Stops a job's tasks and halts it, so that it neither continues with the undone spec nor runs again with the earlier
 * one.
 */
export function withoutRun(tx: WriteTx, service: NormalizedService): NormalizedService {
  if (!isJob(service.spec)) return service;
  // A schedule may let earlier runs go on beside the latest one, and starts the next run as usual.
  const isScheduled = scheduleOf(service.spec) !== undefined;
  for (const task of tx.tasks.byService(service.id))
    if (wantsToRun(task.desiredState) && (!isScheduled || task.jobIteration === service.jobStatus?.iteration))
      tx.tasks.update({ ...task, desiredState: TaskState.SHUTDOWN });
  const stopped = halted(service);
  return { ...stopped, jobStatus: stopped.jobStatus && { ...stopped.jobStatus, halted: true } };
}

function withoutIdleReplicas(deps: RollbackDeps, tx: WriteTx, { earlier, service }: FailedChange): NormalizedService {
  const { previousSpec, spec, workingSpec } = service;
  const serving = new Set(tx.tasks.byService(service.id).flatMap((task) => (isServing(task) ? task.slot : [])));
  const count = Math.max(serving.size, (earlier && replicasOf(earlier)) ?? Infinity);
  if (spec.autoscale !== undefined || count >= (replicasOf(spec) ?? 0)) return service;
  const to = withReplicaCount(spec, count);
  if (whyNoRollback(deps, tx, { service, to }) !== undefined) return service;
  // A rollback must still return to the version before the failed change.
  return { ...withSpec(tx, service, to), previousSpec, workingSpec };
}

/**
 * Removes the new tasks of an update that have no node yet, and returns their number. Each would otherwise replace its
 * running predecessor as soon as a node becomes available.
 */
export function withdrawSuccessors(tx: WriteTx, { id }: NormalizedService): number {
  const waiting = tx.tasks.byService(id).filter(({ cause, desiredState, replaces, status }) => {
    const old = cause === UPDATE_CAUSE ? tx.tasks.get(replaces) : undefined;
    return wantsToRun(desiredState) && status.state < TaskState.ASSIGNED && old !== undefined && isServing(old);
  });
  for (const task of waiting) tx.tasks.update({ ...task, desiredState: TaskState.REMOVE });
  return waiting.length;
}
