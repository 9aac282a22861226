// Stops a stack for a rollback with data. As for a volume's restore, the tasks are replaced by ones that wait
// (mechanisms/volumes/release-holds.ts), so a rollback that is given up has nothing to put back. Services without
// volumes stop too, because they write through the others and remember what they have read.

import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { isOneOff } from "../../../../proto/model/service/one-off.ts";
import { Action, StepState } from "../../../../proto/model/service/stack.ts";
import { UPDATE_CAUSE } from "../../../../proto/model/service/update-plan.ts";
import { isOutdated } from "../../../../proto/model/task/outdated.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../../proto/model/volume/move.ts";
import { NO_RESTARTS, replaceTask, stopTask } from "../../../mechanisms/orchestrator/new-task.ts";
import { isTerminatedOrLost } from "../../../mechanisms/orchestrator/slots.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { TransactionFull, type Turn, write } from "./turn.ts";

interface Pair {
  readonly old: NormalizedTask;
  readonly service: NormalizedService;
}

export function stopStack(turn: Turn): void {
  endOneOffs(turn);
  for (const pair of desiredTasks(turn)) if (pair.old.desiredState === TaskState.RUNNING) replace(turn, pair);
}

export function isStackStopped(turn: Turn): boolean {
  const { tx } = turn;
  return servicesOf(turn)
    .flatMap(({ id }) => tx.tasks.byService(id))
    .every((task) => task.desiredState === TaskState.READY || isTerminatedOrLost(tx, task));
}

/** The data may be why a service kept failing, so its earlier failures neither delay it nor fail the deployment. */
export function forgetFailures(turn: Turn): void {
  for (const pair of desiredTasks(turn)) if (pair.old.quickFailures > 0) replace(turn, pair);
}

/**
 * Gives the waiting tasks their services' specs at once. An update could pause halfway, and those that it left would
 * start when the deployment ends.
 */
export function replaceOutdated(turn: Turn): void {
  const { limit, tx } = turn;
  if (turn.steps().some(({ action, state }) => action === Action.UPDATE && state === StepState.WAITING))
    endOneOffs(turn);
  for (const pair of desiredTasks(turn)) {
    const { old, service } = pair;
    if (old.desiredState !== TaskState.READY || !isOutdated(tx, old, service)) continue;
    if (!isJob(service.spec)) replace(turn, pair, UPDATE_CAUSE);
    else if (!stopTask(tx, old, limit)) throw new TransactionFull();
  }
}

/** The command of a `service run` must not start a second time, and it has the spec from before the rollback. */
function endOneOffs(turn: Turn): void {
  const { tx } = turn;
  for (const service of servicesOf(turn).filter(({ pendingDelete, spec }) => isOneOff(spec) && !pendingDelete)) {
    const tasks = tx.tasks.byService(service.id);
    if (tasks.length === 0 || tasks.some(({ status }) => !isTerminal(status.state)))
      write(turn, () => tx.services.update({ ...service, pendingDelete: true }));
  }
}

function servicesOf({ deployment, tx }: Turn): readonly NormalizedService[] {
  return tx.services.all().filter(({ spec }) => belongsTo(spec, deployment.stack));
}

/** Reads each task when its turn comes, because replacing one can stop another of its slot. */
function* desiredTasks(turn: Turn): Generator<Pair> {
  const { tx } = turn;
  for (const service of servicesOf(turn).filter(({ pendingDelete, spec }) => !pendingDelete && !isOneOff(spec)))
    for (const id of tx.tasks.byService(service.id).map((task) => task.id)) {
      const old = tx.tasks.get(id);
      if (old !== undefined && wantsToRun(old.desiredState) && !isTerminal(old.status.state) && !isPlaceholder(old))
        yield { old, service };
    }
}

function replace({ limit, newId, now, tx }: Turn, pair: Pair, cause?: string): void {
  const options = { limit, now, id: newId(), delayMs: 0, restarts: NO_RESTARTS, ...(cause !== undefined && { cause }) };
  if (!replaceTask(tx, pair, options)) throw new TransactionFull();
}
