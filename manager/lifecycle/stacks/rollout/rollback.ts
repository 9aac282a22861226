// Rolls back a failed deployment. Services are restored in deploy order, so that each finds the old versions of its
// dependencies. Created objects are removed once nothing uses them.

import { isJob } from "../../../../proto/model/service/mode.ts";
import { type NormalizedService, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import {
  Action,
  DeploymentState,
  type NormalizedStep,
  StepKind,
  StepState,
} from "../../../../proto/model/service/stack.ts";
import { isPaused, isRollback } from "../../../../proto/model/service/update-plan.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import { mayBeMigrating } from "../../../../proto/model/task/slow-start.ts";
import { compose, noteOf } from "../../../../proto/model/note.ts";
import { slotsOf } from "../../../mechanisms/orchestrator/slots.ts";
import { makesSameTasks } from "../../services/last-working.ts";
import { undoFile } from "../secrets.ts";
import { rollBackHistory, rollBackService } from "../write-service.ts";
import { stopTask } from "../../../mechanisms/orchestrator/new-task.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import { discardFirstData } from "../../../mechanisms/volumes/first-data.ts";
import { updateNetwork } from "../network-update.ts";
import { awaitedTakers, unreleasedText } from "./data-handover.ts";
import { keepProtection, keepsForRoute, keepsForService, withCurrentDeployment } from "./kept-protection.ts";
import { finish, hasStopped, release, removeService } from "./remove.ts";
import { countText, serviceProgressOf } from "./service-progress.ts";
import {
  TransactionFull,
  type Turn,
  attempt,
  awaitsPromotion,
  currentStep,
  updateStep,
  resume,
  write,
  type StepChange,
} from "./turn.ts";
import { mayBegin } from "./start-order.ts";
import { heldPositions, heldRollbackNote, slowStartsOf } from "./slow-starts.ts";
import { haveUndone, settleFiles, settleRenewals } from "./settle-files.ts";

export function advanceRollback(turn: Turn): void {
  keepProtection(turn);
  const undoing = settleFiles(turn, { undo: true });
  const slow = slowStartsOf(turn.tx, turn.deployment);
  for (const each of slow) updateStep(turn, each.step, { message: heldRollbackNote(turn, each) });
  const held = heldPositions(turn, slow);
  const isHeld = ({ kind, position }: NormalizedStep): boolean => kind === StepKind.SERVICE && held.has(position);
  for (const step of turn.steps()) if (!isHeld(step)) undoAtOnce(turn, step);
  const services = turn.steps().filter(({ kind }) => kind === StepKind.SERVICE);
  const created = services.filter((step) => step.action === Action.CREATE && !isHeld(step));
  const haveStopped = (steps: readonly NormalizedStep[]): boolean =>
    turn.isOverdue || steps.every((step) => hasStopped(turn.tx, currentStep(turn, step)));
  const removeCreated = (): void => {
    for (const step of created) if (!isSettled(turn, step) && !keepsForRoute(turn, step)) undoCreation(turn, step);
  };
  if (services.some((step) => step.action === Action.REMOVE_FIRST && step.specBefore !== undefined)) {
    removeCreated();
    if (!haveStopped(created)) return;
  }
  const broken = new Set(slow.flatMap((each) => each.broken.map(({ position }) => position)));
  if (!restoreInOrder(turn, services, { broken, held })) return;
  removeCreated();
  if (!haveStopped(services.filter(({ state }) => state !== StepState.SKIPPED))) return;
  if (!haveUndone(turn, undoing)) return;
  settleRenewals(turn);
  for (const step of turn.steps())
    if (!isSettled(turn, step) && !keepsForRoute(turn, step) && !keepsForService(turn, step)) release(turn, step);
  // An update that the deployment interrupted is brought back last. It may yet fail, and must then find the restored
  // version to roll back to, as it would have before the deploy.
  for (const step of turn.steps())
    if (step.specBefore !== undefined && step.state === StepState.UNDONE)
      orFail(turn, step, () => rollBackHistory(turn, step));
  finish(withCurrentDeployment(turn), DeploymentState.ROLLED_BACK);
}

function isSettled(turn: Turn, step: NormalizedStep): boolean {
  return currentStep(turn, step).state >= StepState.UNDONE;
}

/** Undoes what needs no waiting: steps that never started, new services that never ran, secret contents and jobs. */
function undoAtOnce(turn: Turn, step: NormalizedStep): void {
  const { action, kind, specBefore, state } = step;
  if (isSettled(turn, step)) return;
  if (specBefore !== undefined) {
    if (action === Action.UPDATE && isJob(normalizeServiceSpec(specBefore))) restore(turn, step);
  } else if (state === StepState.WAITING || action === Action.KEEP)
    updateStep(turn, step, { state: StepState.SKIPPED });
  else if (kind === StepKind.SERVICE) {
    if (state === StepState.STARTED) undoCreation(turn, step);
  } else if (action === Action.UPDATE && !keepsForRoute(turn, step))
    orFail(turn, step, () => {
      if (kind === StepKind.NETWORK) updateNetwork(turn.tx, step);
      else undoFile(turn.tx, step);
      updateStep(turn, step, { state: StepState.UNDONE });
    });
}

function undoCreation(turn: Turn, step: NormalizedStep): void {
  const { deployment, tx } = turn;
  const service = liveService(tx, step.objectId);
  const isReady = currentStep(turn, step).state === StepState.DONE;
  write(turn, () => {
    removeService(turn, step, StepState.UNDONE);
    // The volumes of a restored stack are new to their nodes, but their data is not.
    const isFirst = deployment.trashItemId === undefined;
    if (service !== undefined && !isReady && isFirst) discardFirstData(tx, service, deployment.meta.createdAtMs);
  });
}

function orFail(turn: Turn, step: NormalizedStep, action: () => void): void {
  const message = attempt(turn, action);
  if (message !== undefined) updateStep(turn, step, { state: StepState.FAILED, message });
}

/**
 * Returns true when every service is restored or has failed to be. A broken dependency of a slow start does not wait for
 * the held steps, because they may be waiting for it.
 */
function restoreInOrder(
  turn: Turn,
  services: readonly NormalizedStep[],
  { broken, held }: Readonly<Record<"broken" | "held", ReadonlySet<number>>>,
): boolean {
  const back = new Set<number>();
  for (const step of services) {
    if (held.has(step.position)) continue;
    const passed = broken.has(step.position) ? back.union(held) : back;
    if (!mayBegin(turn, step, passed, ({ state }) => state >= StepState.UNDOING)) continue;
    if (step.specBefore !== undefined && !isSettled(turn, step)) restore(turn, currentStep(turn, step));
    if (step.specBefore === undefined || isSettled(turn, step)) back.add(step.position);
  }
  return back.size === services.length;
}

/** Undoes the services that took over the step's data, ahead of their turn. Returns true once none writes to it. */
function reclaimData(turn: Turn, step: NormalizedStep): boolean {
  for (const taker of awaitedTakers(turn, step)) {
    if (taker.action === Action.CREATE) undoCreation(turn, taker);
    else if (currentStep(turn, taker).state < StepState.UNDOING) restore(turn, taker);
  }
  const [taker] = awaitedTakers(turn, step);
  if (taker !== undefined && (turn.isOverdue || taker.state === StepState.FAILED))
    updateStep(turn, step, { state: StepState.FAILED, message: unreleasedText(taker) });
  return taker === undefined;
}

function restore(turn: Turn, step: NormalizedStep): void {
  if (!reclaimData(turn, step)) return;
  // A deadline of 0 means that a user has cancelled the rollback's waiting.
  if (step.state !== StepState.UNDOING || turn.deployment.deadlineAtMs === 0) takeOverRollback(turn, step);
  if (step.state !== StepState.UNDOING)
    orFail(turn, step, () =>
      updateStep(turn, step, { objectId: rollBackService(turn, step), state: StepState.UNDOING }),
    );
  if (!isSettled(turn, step)) updateStep(turn, step, watch(turn, currentStep(turn, step)));
}

/**
 * A service's automatic rollback spares a task that may be migrating. The deployment has decided not to wait for that
 * task, so the rollback becomes a requested one, which has no reason.
 */
function takeOverRollback(turn: Turn, step: NormalizedStep): void {
  const { tx } = turn;
  const service = liveService(tx, step.objectId);
  const status = service?.updateStatus;
  if (service === undefined || status === undefined || !isRollback(status) || status.reason === "") return;
  if (!tx.tasks.byService(service.id).some((task) => mayBeMigrating(task) && task.specVersion !== service.specVersion))
    return;
  write(turn, () => tx.services.update({ ...service, updateStatus: { ...status, reason: "", whyStopped: undefined } }));
}

function watch(turn: Turn, step: NormalizedStep): StepChange {
  const { tx } = turn;
  const service = liveService(tx, step.objectId);
  if (service === undefined) return { state: StepState.FAILED, message: compose("it was removed during the rollback") };
  if (service.jobStatus?.halted === true) {
    const wanted = tx.tasks.byService(service.id).filter((task) => wantsToRun(task.desiredState));
    if (!wanted.every((task) => stopTask(tx, task, turn.limit))) throw new TransactionFull();
    return { state: StepState.UNDONE, message: compose("not run again") };
  }
  const standing = serviceProgressOf(tx, service);
  const { ready, wanted, failure, trouble } = standing;
  const count = countText(standing, service);
  tx.looked(wanted);
  const { updateStatus: status } = service;
  // A user has updated the service during the rollback, and that update is paused. Only they may resume it.
  if (isPaused(status) && !isRollback(status) && !makesSameTasks(normalizeServiceSpec(step.specBefore), service.spec))
    return {
      state: StepState.FAILED,
      message: compose("it was updated during the rollback: ", noteOf(status.message, status.why)),
    };
  // A task failed during the rollback but its replacement is running, or a late standby is now prepared, so the
  // old spec is not at fault.
  if (ready + lateStandbys(turn, service) === standing.fresh) resume(turn, service);
  if (ready >= Math.min(wanted, step.runningBefore ?? wanted))
    return { state: StepState.UNDONE, message: compose(count) };
  if (awaitsPromotion(service))
    return { state: StepState.FAILED, message: status && noteOf(status.message, status.why) };
  if (failure === undefined && !turn.isOverdue) return { message: trouble?.reason };
  const why = (failure ?? trouble)?.reason ?? "timed out";
  return { state: StepState.FAILED, message: compose(`its previous spec was restored, with ${count}; `, why) };
}

/** Counts the prepared standbys of an update that a failure has paused. They start only if it is resumed. */
function lateStandbys({ tx }: Turn, service: NormalizedService): number {
  const { id, specVersion, updateStatus: status } = service;
  if (!isPaused(status) || status.failedSlots.length === 0) return 0;
  return slotsOf(tx, id).filter(
    ({ current, outgoing }) =>
      outgoing !== undefined &&
      current.specVersion === specVersion &&
      current.quickFailures === 0 &&
      current.desiredState === TaskState.READY &&
      current.status.state === TaskState.READY,
  ).length;
}
