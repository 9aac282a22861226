// Rolling updates and drains as long operations.

import { count } from "../../../proto/base/text.ts";
import { type UpdateStatus, UpdateStatus_State as State } from "../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import { noteOf } from "../../../proto/model/note.ts";
import type { NormalizedNode, NormalizedService } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isPaused, isRollback, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { drainMovesVolumes, hasMoveFailed, isMoveActive } from "../../../proto/model/volume/move.ts";
import { type Described, type Ended, type OperationSource, type Outcome, subject } from "../../operations/source.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import { revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { mayBeMigrating } from "../../../proto/model/task/slow-start.ts";
import { taskName } from "../../../proto/model/task/name.ts";

export const updates: OperationSource = {
  kind: "update",
  running: (view) =>
    liveServices(view).flatMap((service) => {
      const { updateStatus: status } = service;
      if (status === undefined || !isUpdateOpen(status)) return [];
      const slow =
        isPaused(status) || isRollback(status) ? undefined : view.tasks.byService(service.id).find(mayBeMigrating);
      const waiting =
        slow === undefined
          ? `${isPaused(status) ? "a decision" : "its tasks"} (${noteOf(status.message, status.why).shown})`
          : `a slow start or "tsswarm service rollback ${service.spec.name}": task ${taskName(slow)} may be migrating its data`;
      const described = isRequestedRollback(status) ? describedRollback(view, service) : describedUpdate(view, service);
      return { ...described, waiting, isPassive: isPaused(status) };
    }),
  ended: (view) => liveServices(view).flatMap((service) => endedUpdates(view, service)),
};

/** A rollback that a user requests cancels the update, and is an operation of its own. An automatic one has a reason. */
function isRequestedRollback(status: UpdateStatus): boolean {
  return isRollback(status) && status.reason === "";
}

function endedUpdates(view: ReadTx, service: NormalizedService): readonly Ended[] {
  const { updateStatus: status } = service;
  if (status === undefined || status.state === State.UNKNOWN) return [];
  const update = describedUpdate(view, service);
  if (isUpdateOpen(status)) return isRequestedRollback(status) ? [{ ...update, outcome: "cancelled" }] : [];
  const outcome = updateOutcome(status);
  if (!isRollback(status)) return [{ ...update, outcome }];
  return [
    { ...update, outcome: outcome === "succeeded" ? "cancelled" : outcome },
    { ...describedRollback(view, service), outcome },
  ];
}

/** An update that a user or its canary has paused can go on. One that paused by itself has a reason, and has failed. */
function isUpdateOpen(status: UpdateStatus): boolean {
  return isUpdateInProgress(status) || (isPaused(status) && status.reason === "");
}

function describedUpdate(view: ReadTx, { id, spec, specVersion, updateStatus }: NormalizedService): Described {
  const stack = spec.labels[STACK_LABEL];
  return {
    // A rollback has the next version, and is the end of the update that it reverts.
    key: `${id}/${isRollback(updateStatus) ? specVersion - 1 : specVersion}`,
    subjects: [subject("service", spec.name), ...(stack === undefined ? [] : [subject("stack", stack)])],
    summary: `service ${spec.name} is being updated`,
    author: revisionsOf(view, id)[0]?.author,
    startedAtMs: updateStatus?.startedAtMs,
  };
}

function describedRollback(view: ReadTx, service: NormalizedService): Described {
  const key = `${service.id}/rollback/${service.updateStatus?.startedAtMs}`;
  return { ...describedUpdate(view, service), key, summary: `service ${service.spec.name} is being rolled back` };
}

function updateOutcome({ reason, state }: UpdateStatus): Outcome {
  return state === State.COMPLETED || reason === "" ? "succeeded" : { error: reason };
}

/** A drain is only the node's availability, so it is over once nothing is left to move. */
export const drains: OperationSource = {
  kind: "drain",
  running: (view) =>
    view.nodes.all().flatMap((node) => {
      const waiting = isDrained(node) ? remainingWork(view, node) : undefined;
      if (waiting === undefined) return [];
      const availability = node.drainStart?.earlierAvailability ?? NodeSpec_Availability.ACTIVE;
      const spec = { ...node.spec, availability, drainForce: false };
      const request = { id: node.id, version: node.meta.version, spec };
      // A forced drain has ordered all tasks to stop, which cannot be taken back.
      const cancel = node.spec.drainForce ? undefined : ({ method: "updateNode", request } as const);
      return { ...describedDrain(node), waiting, cancel };
    }),
  ended: (view) =>
    view.nodes
      .all()
      .filter((node) => !isDrained(node) || remainingWork(view, node) === undefined)
      .map((node) => ({ ...describedDrain(node), outcome: drainOutcome(view, node) })),
};

function isDrained({ spec }: NormalizedNode): boolean {
  return spec.availability === NodeSpec_Availability.DRAIN;
}

function describedDrain(node: NormalizedNode): Described {
  const name = nodeName(node);
  const { author, startedAtMs } = node.drainStart ?? {};
  return {
    key: node.id,
    subjects: [subject("node", name)],
    summary: `node ${name} is being drained`,
    author,
    startedAtMs,
  };
}

function remainingWork(view: ReadTx, node: NormalizedNode): string | undefined {
  const tasks = view.tasks.byNode(node.id);
  // A node that is down never reports that its tasks have stopped.
  const left = tasks.filter(
    (task) => !isTerminal(task.status.state) && (!isDown(node) || wantsToRun(task.desiredState)),
  );
  if (left.length > 0) return `${count(left.length, "task")} to leave the node`;
  if (view.volumeMoves.bySource(node.id).some((move) => move.drain && isMoveActive(move))) return "its volumes to move";
  const ids = new Set(tasks.map(({ id }) => id));
  const starting = [...new Set(tasks.map(({ serviceId }) => serviceId))]
    .flatMap((id) => view.tasks.byService(id))
    .filter((task) => ids.has(task.replaces) && wantsToRun(task.desiredState) && task.status.state < TaskState.RUNNING);
  return starting.length === 0 ? undefined : `${count(starting.length, "task")} to start on other nodes`;
}

function drainOutcome(view: ReadTx, node: NormalizedNode): Outcome {
  if (!isDrained(node)) return "cancelled";
  const moves = drainMovesVolumes(node) ? view.volumeMoves.bySource(node.id) : [];
  const failed = moves.find((move) => move.drain && hasMoveFailed(move));
  return failed === undefined ? "succeeded" : { error: failed.error };
}
