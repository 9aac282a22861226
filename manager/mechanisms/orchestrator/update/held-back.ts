// Chooses the version of a new task while an update is waiting for the user. A paused update or a canary must not
// advance because a task crashed, a node joined or left, or the service was scaled.

import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { isIngressPort } from "../../../../proto/model/network/port.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import { UPDATE_CAUSE, isUpdateHeld, isPaused, isRollback } from "../../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../../proto/model/service/working-spec.ts";
import { sameButPlacement } from "../../../../proto/model/task/version.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isOutdated } from "../../../../proto/model/task/outdated.ts";
import { routeTargetsOf, sameRouteTargets } from "../../../../proto/model/routes/targets.ts";
import type { Slot } from "../slots.ts";

export type TaskVersion = Pick<NormalizedTask, "spec" | "specVersion" | "ports" | "routeTargets">;

/** Returns the version for the successor of `old`, or undefined for the latest. */
export function versionAfter(tx: ReadTx, service: NormalizedService, old: NormalizedTask): TaskVersion | undefined {
  return isUpdateHeld(service.updateStatus) && isOutdated(tx, old, service) ? old : undefined;
}

/** Whether to withdraw the slot's successor when the old task must stop, because a paused update advances no slot. */
export function isSuspended({ current, outgoing }: Slot, service: NormalizedService): boolean {
  if (outgoing === undefined || current.cause !== UPDATE_CAUSE || current.status.state === TaskState.RUNNING)
    return false;
  return isPaused(service.updateStatus) && !isRollback(service.updateStatus);
}

/** Returns the version for an added slot, or undefined for the latest. */
export function versionForNewSlot(tx: ReadTx, service: NormalizedService): TaskVersion | undefined {
  const { updateStatus: status } = service;
  const earlier = workingSpecOf(service);
  if (earlier === undefined || !isUpdateHeld(status) || isRollback(status)) return undefined;
  const spec = earlier.task;
  const peer = tx.tasks
    .byService(service.id)
    .find(
      (task) => wantsToRun(task.desiredState) && sameButPlacement(task.spec, spec) && isOutdated(tx, task, service),
    );
  // A paused update that has reached every slot holds nothing back.
  if (peer !== undefined || status?.canary === 0) return peer;
  // No task of the earlier version is left. Its dynamically assigned ingress ports were released with the last one, so
  // they are left out.
  const ports = earlier.endpoint.ports.filter((port) => !isIngressPort(port) || port.publishedPort !== 0);
  if (sameButPlacement(spec, service.spec.task) && sameRouteTargets(earlier, service.spec)) return undefined;
  return { spec, specVersion: 0, ports, routeTargets: routeTargetsOf(earlier) };
}
