// Which version a new task gets while an update waits for a person. Neither a paused update nor a canary goes further because a task
// crashed, a node came or went, or the service was scaled.

import type { WholeService, WholeTask } from "../../proto/model/objects.ts";
import { isIngressPort } from "../../proto/model/port.ts";
import { TaskState, wantsToRun } from "../../proto/model/task-state.ts";
import { UPDATE_CAUSE, holdsBack, isPaused, isRollback } from "../../proto/model/update-plan.ts";
import { workingSpecOf } from "../../proto/model/working-spec.ts";
import { sameButPlacement } from "../placement/task-version.ts";
import type { ReadTx } from "../store/tx.ts";
import { isOutdated } from "./outdated.ts";
import type { Slot } from "./slots.ts";

export type TaskVersion = Pick<WholeTask, "spec" | "specVersion" | "ports">;

/** For the successor of `old`. Undefined: the newest. */
export function versionAfter(tx: ReadTx, service: WholeService, old: WholeTask): TaskVersion | undefined {
  return holdsBack(service.updateStatus) && isOutdated(tx, old, service) ? old : undefined;
}

/** Whether the slot's successor is withdrawn when the old task has to go: a paused update brings no slot to its version. */
export function isSuspended({ current, outgoing }: Slot, service: WholeService): boolean {
  if (outgoing === undefined || current.cause !== UPDATE_CAUSE || current.status.state === TaskState.RUNNING)
    return false;
  return isPaused(service.updateStatus) && !isRollback(service.updateStatus);
}

/** For a slot that is added. Undefined: the newest. */
export function versionForNewSlot(tx: ReadTx, service: WholeService): TaskVersion | undefined {
  const { updateStatus: status } = service;
  const earlier = workingSpecOf(service);
  if (earlier === undefined || !holdsBack(status) || isRollback(status)) return undefined;
  const spec = earlier.task;
  const peer = tx.tasks
    .byService(service.id)
    .find(
      (task) => wantsToRun(task.desiredState) && sameButPlacement(task.spec, spec) && isOutdated(tx, task, service),
    );
  // A paused update that has reached every slot holds nothing back.
  if (peer !== undefined || status?.canary === 0) return peer;
  // A number that the cluster chose for an ingress port went with the version's last task.
  const ports = earlier.endpoint.ports.filter((port) => !isIngressPort(port) || port.publishedPort !== 0);
  return sameButPlacement(spec, service.spec.task) ? undefined : { spec, specVersion: 0, ports };
}
