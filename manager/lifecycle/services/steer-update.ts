// Manual control of a rolling update: pause, resume and promote.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { type SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { type SteerUpdateRequest, SteerUpdateRequest_Action } from "../../../proto/gen/control.ts";
import { type UpdateStatus, UpdateStatus_State } from "../../../proto/gen/objects.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { pendingCanary } from "../../../proto/model/routes/canary.ts";
import { isPaused, isRollback, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { isOnProbation } from "../../../proto/model/service/update-waits.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import { TaskState, isServing } from "../../../proto/model/task/state.ts";
import { asMessage } from "../../../proto/model/note.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type ServiceDeps, findService } from "./services.ts";
import { invalidField } from "../../mechanisms/validation/fields.ts";

/** Throws FailedPrecondition if the action does not apply to the update's state. */
export async function steerUpdate({ store }: ServiceDeps, request: SteerUpdateRequest): Promise<NormalizedService> {
  const { id } = findService(store.view(), request.ref);
  await store.update((tx) => {
    const service = findService(tx, id);
    tx.services.update({ ...service, updateStatus: steered(service, request.action) });
  });
  return findService(store.view(), id);
}

/**
 * Whether a paused update must stay paused when its command is repeated. That is so if a task of the new version has
 * exited and none has run for the monitor period, because resuming would stop old tasks that still serve.
 */
export function staysPaused(tx: ReadTx, service: NormalizedService, now: UnixMs): boolean {
  if (!isPaused(service.updateStatus) || !isOnProbation(tx, service, now)) return false;
  const tasks = tx.tasks.byService(service.id);
  const exited = tasks.filter(({ status: { state } }) => state === TaskState.FAILED || state === TaskState.COMPLETE);
  return (
    exited.some(({ specVersion }) => specVersion === service.specVersion) &&
    tasks.some((task) => isServing(task) && isOutdated(tx, task, service))
  );
}

/** Returns the status of a resumed update. Slots that already failed are neither counted again nor retried. */
export function resumed(status: UpdateStatus): UpdateStatus {
  const back = isRollback(status);
  return {
    ...status,
    state: back ? UpdateStatus_State.ROLLBACK_STARTED : UpdateStatus_State.UPDATING,
    ...asMessage(back ? "rollback in progress" : "update in progress"),
    failedSlots: [],
    reason: "",
    whyStopped: undefined,
    forgivenSlots: [...status.forgivenSlots, ...status.failedSlots],
  };
}

/** Returns the status of an update that goes on to all tasks. */
export function promoted(status: UpdateStatus, how: string): UpdateStatus {
  const released = { ...(isPaused(status) ? resumed(status) : status), canary: 0 };
  const canary = pendingCanary(status);
  if (canary === undefined) return released;
  return { ...released, ...asMessage("update in progress"), trafficCanary: { ...canary, verdict: `promoted ${how}` } };
}

function steered(service: NormalizedService, action: SteerUpdateRequest_Action): UpdateStatus {
  const { updateStatus: status } = service;
  const { name } = service.spec;
  switch (action) {
    case SteerUpdateRequest_Action.PAUSE:
      if (isPaused(status)) throw preconditionError(`the update of service ${name} is already paused`);
      if (!isUpdateInProgress(status))
        throw preconditionError(`service ${name} is not being updated: there is nothing to pause`);
      return paused(status, "by hand");
    case SteerUpdateRequest_Action.RESUME:
      if (!isPaused(status))
        throw preconditionError(`the update of service ${name} is not paused: there is nothing to resume`);
      if (status.canary > 0 && status.trafficCanary === undefined)
        throw preconditionError(
          `the update of service ${name} is held by its canary: continue with "service promote ${name}", or revert with "service rollback ${name}"`,
        );
      return resumed(status);
    case SteerUpdateRequest_Action.PROMOTE:
      if (status === undefined || status.canary === 0)
        throw preconditionError(`service ${name} has no canary to promote`);
      return promoted(status, "by hand");
    default:
      throw unknown(action);
  }
}

export function paused(status: UpdateStatus, how: string): UpdateStatus {
  const back = isRollback(status);
  return {
    ...status,
    state: back ? UpdateStatus_State.ROLLBACK_PAUSED : UpdateStatus_State.PAUSED,
    ...asMessage(`${back ? "rollback" : "update"} paused ${how}`),
  };
}

function unknown(action: never): SwarmError {
  return invalidField({ path: "action", value: action }, "it must be pause, resume or promote");
}
