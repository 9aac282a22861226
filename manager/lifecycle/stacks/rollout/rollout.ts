// Advances a deployment: starts each step whose dependencies are ready, monitors started steps, and detects success or
// failure. A service is monitored until the deployment ends, even after its dependents have started.

import { printDuration } from "../../../../proto/base/units.ts";
import { reasonFields } from "../../../../proto/base/reason.ts";
import { labeled } from "../../../../proto/base/warning.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import {
  type NormalizedStep,
  Action,
  DeploymentState,
  StepKind,
  StepState,
  stepTitle,
} from "../../../../proto/model/service/stack.ts";
import { isGlobal, isJob } from "../../../../proto/model/service/mode.ts";
import { awaitsScaleDown } from "../../../../proto/model/routes/scale-down.ts";
import { isPaused, isRollback, isUpdateInProgress, stopNote } from "../../../../proto/model/service/update-plan.ts";
import { compose, quoted } from "../../../../proto/model/note.ts";
import { applyStep } from "../apply.ts";
import { failedDeployment, withDeploymentState } from "../deployments.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import { awaitedGiver, unreleasedText } from "./data-handover.ts";
import { failRollout } from "./port-holders.ts";
import { whyNotRenewed } from "./global-renewal.ts";
import type { ReachCheck } from "./reach-check.ts";
import { hasStopped } from "./remove.ts";
import { type Failure, type ServiceProgress, countText, serviceProgressOf } from "./service-progress.ts";
import { type Turn, attempt, currentStep, resume, updateDeployment, updateStep } from "./turn.ts";
import { mayExcuse, overdueDependencies } from "./slow-starts.ts";
import { hasStarted, mayBegin } from "./start-order.ts";
import { checkUnchanged } from "./unchanged.ts";

/** `running` means that all tasks are running, but not yet for the monitor period. */
type Verdict = { readonly kind: "steady" | "running" } | ({ readonly kind: "waiting" | "failed" } & Failure);

/** The started steps of new services, and of those with Compose's lifecycle, whose dependents may start beside them. */
type Created = Map<NormalizedStep, ServiceProgress>;

export function advanceRollout(turn: Turn, reach: ReachCheck): void {
  const { deployment, now } = turn;
  const steps = turn.steps().filter(({ action }) => action !== Action.REMOVE);
  const awaited = new Set(steps.flatMap((step) => (step.action === Action.KEEP ? [] : step.after)));
  // A rollback with data has stopped the unchanged services too, and they start in order.
  if (deployment.rewind !== undefined)
    for (const step of steps) if (isRestarted(turn, step)) awaited.add(step.position);
  const passed = new Set<number>();
  const created: Created = new Map();
  let isSteady = true;
  let late: Failure | undefined;
  for (const step of steps) {
    if (step.state === StepState.WAITING && !mayBegin(turn, step, passed, hasStarted)) continue;
    if (step.state === StepState.WAITING && step.action !== Action.KEEP) reach.restart(turn);
    // An unchanged service is awaited here only if a changed one depends on it. `checkUnchanged` checks the others at
    // the end.
    const isPassedOver = step.action === Action.KEEP && !awaited.has(step.position);
    const verdict: Verdict = isPassedOver ? { kind: "steady" } : advance(turn, currentStep(turn, step), created);
    isSteady &&= verdict.kind === "steady";
    if (verdict.kind === "failed") {
      fail(turn, named(step, verdict));
      return;
    }
    if (verdict.kind === "waiting") late ??= named(step, verdict);
    else passed.add(step.position);
  }
  const failure = failureAmong(turn, created);
  if (failure !== undefined) fail(turn, failure);
  else if (isSteady && steps.every((step) => checkUnchanged(turn, currentStep(turn, step)))) {
    if (reach.passes(turn)) updateDeployment(turn, withDeploymentState(deployment, DeploymentState.REMOVING, now));
  } else if (late !== undefined) {
    const broken = overdueDependencies(turn);
    if (!turn.isOverdue && broken === "") return;
    const reason = compose(`not done after ${printDuration(deployment.timeoutMs)}: `, late.reason, broken);
    fail(turn, { ...late, reason });
  }
}

function isRestarted({ tx }: Turn, { objectId, state }: NormalizedStep): boolean {
  const service = liveService(tx, objectId);
  return service !== undefined && !isJob(service.spec) && state !== StepState.SKIPPED;
}

/** Swarm stack files often omit dependencies, so a server is allowed to fail and restart while its database starts. */
function failureAmong(turn: Turn, created: Created): Failure | undefined {
  for (const [step, { failure, failingSinceMs }] of created) {
    if (failure === undefined) continue;
    const isExcused = created
      .entries()
      .some(
        ([other, { upAtMs }]) => other !== step && upAtMs > failingSinceMs && mayExcuse(turn, { failing: step, other }),
      );
    if (!isExcused) return named(step, failure);
  }
  return undefined;
}

function named(step: NormalizedStep, { reason, taskId }: Failure): Failure {
  return { reason: compose(`${stepTitle(step)}: `, reason), taskId };
}

function fail(turn: Turn, { reason, taskId = "" }: Failure): void {
  failRollout(turn, { ...failedDeployment(turn.deployment, reason, turn.now), failedTaskId: taskId });
}

function advance(turn: Turn, step: NormalizedStep, created: Created): Verdict {
  if (step.state === StepState.WAITING) {
    const giver = awaitedGiver(turn, step);
    if (giver !== undefined) return { kind: "waiting", reason: unreleasedText(giver) };
    // After the deadline, no step starts: it would be rolled back at once, which could stop a database migration
    // halfway.
    if (turn.isOverdue && step.action !== Action.KEEP)
      return { kind: "waiting", reason: compose("it has not started") };
    const reason = attempt(turn, () => applyStep(turn, step));
    if (reason !== undefined) return { kind: "failed", reason };
  }
  if (step.kind !== StepKind.SERVICE) return { kind: "steady" };
  if (step.action !== Action.REMOVE_FIRST) return watch(turn, currentStep(turn, step), created);
  return hasStopped(turn.tx, step)
    ? { kind: "steady" }
    : { kind: "waiting", reason: compose("its tasks have not stopped") };
}

function watch(turn: Turn, step: NormalizedStep, created: Created): Verdict {
  const isKept = step.action === Action.KEEP;
  if (isKept && step.state === StepState.DONE) return { kind: "steady" };
  const service = liveService(turn.tx, step.objectId);
  if (service === undefined) return { kind: "failed", reason: compose("it was removed during the deploy") };
  const isNew = step.action === Action.CREATE;
  // The ports of an existing service are judged by its update.
  const standing = serviceProgressOf(turn.tx, service, isNew ? { judgePortsBy: turn.stalls } : {});
  turn.tx.looked(standing.wanted);
  // The update pass mistakes a process that finished its work for one that exited too early.
  const isWorkDone = standing.completed > 0 && standing.ready === standing.fresh;
  const isResumed = isWorkDone && !isRollback(service.updateStatus) && resume(turn, service);
  if (isNew || service.spec.task.composeLifecycle === true) created.set(step, standing);
  const failure =
    (isKept || isResumed ? undefined : updateFailure(step, service)) ?? (isNew ? undefined : standing.failure);
  if (failure !== undefined) return { kind: "failed", ...failure };
  const count = compose(countText(standing, service));
  if (standing.ready < standing.wanted || awaitsScaleDown(service, standing.ready)) {
    const { reason, taskId } = standing.trouble ?? {};
    updateStep(turn, step, { state: StepState.STARTED, message: reason });
    return { kind: "waiting", reason: reason === undefined ? count : compose(count, "; ", reason), taskId };
  }
  const isRenewing = isGlobal(service.spec) && service.spec.task.volumeRenewal === turn.deployment.id;
  const unrenewed = isRenewing ? whyNotRenewed(turn.tx, service) : undefined;
  if (unrenewed !== undefined) return { kind: "waiting", reason: compose(unrenewed) };
  const message = standing.warning === undefined ? count : compose(count, "; ", quoted(labeled(standing.warning)));
  updateStep(turn, step, { state: StepState.DONE, message });
  const isWatched = standing.steadyAtMs > turn.now || isResumed || isUpdateInProgress(service.updateStatus);
  return { kind: isWatched && !isKept && !turn.isOverdue ? "running" : "steady" };
}

/** Detects that the service's own update has failed or was stopped by a user. */
function updateFailure(step: NormalizedStep, service: NormalizedService): Failure | undefined {
  const { updateStatus: status } = service;
  if (status === undefined) return undefined;
  const isBack = service.specVersion !== step.specVersion && isRollback(status);
  if (!isBack && !isPaused(status)) return undefined;
  const reason = stopNote(status);
  return { reason, taskId: reasonFields(reason.why, "task-failed")?.taskId };
}
