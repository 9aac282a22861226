// Advances a rollback with data. The volumes are restored while the stack is stopped, and only then do the steps begin.
// A failure before any volume has changed leaves the services as they were. After that, they get the earlier specs
// whatever fails, because the later ones must not run on that data.

import { printDuration } from "../../../../proto/base/units.ts";
import { VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import type { Rewind, Rewind_Phase } from "../../../../proto/gen/release-data.ts";
import { type Note, compose, noteOf, quoted } from "../../../../proto/model/note.ts";
import { RewindPhase } from "../../../../proto/model/service/release-data.ts";
import {
  Action,
  type NormalizedDeployment,
  StepKind,
  StepState,
  stepTitle,
} from "../../../../proto/model/service/stack.ts";
import type { NormalizedVolumeRestore } from "../../../../proto/model/volume/objects.ts";
import { endVolumeRestore, isRestoringVolume, jobOf } from "../../../mechanisms/volumes/backups/restores.ts";
import { hasSucceeded } from "../../../mechanisms/volumes/jobs.ts";
import { applyStep } from "../apply.ts";
import { DEPLOY_TIMEOUT_MS, failedDeployment, withDeploymentState, withFailure } from "../deployments.ts";
import { removeService } from "./remove.ts";
import { forgetFailures, isStackStopped, replaceOutdated, stopStack } from "./rewind-tasks.ts";
import { type Turn, attempt, currentStep, updateDeployment, write } from "./turn.ts";

const ERRORS_NAMED_MAX = 3;

/** The phase RESTORING of a deployment that has not failed. */
export function advanceRewind(turn: Turn, rewind: Rewind): void {
  const { deployment, now, tx } = turn;
  const restores = restoresOf(turn, rewind);
  const fail = (reason: Note): void => updateDeployment(turn, failedDeployment(deployment, reason, now));
  const errors = restores.filter(({ error }) => error !== "").map(({ error, volume }) => `volume ${volume}: ${error}`);
  if (errors.length > 0) {
    fail(quoted(errors.slice(0, ERRORS_NAMED_MAX).join("; ")));
    return;
  }
  const isRestored = isComplete(restores, rewind);
  // The stack keeps running until every snapshot is known to be usable.
  const isStaged = (restore: NormalizedVolumeRestore): boolean =>
    restore.phase !== Phase.DOWNLOADING || hasSucceeded(jobOf(tx, restore, "restore") ?? { status: undefined });
  if (restores.every(isStaged)) stopStack(turn);
  const extended =
    deployment.hasDefaultTimeout === true ? withDeploymentState(deployment, deployment.state, now) : deployment;
  if (isRestored && isStackStopped(turn)) {
    forgetFailures(turn);
    updateDeployment(turn, inPhase(extended, RewindPhase.RESTORED));
  } else if (extended !== deployment && restores.some(isRestoringVolume)) {
    // A copy from another node takes as long as it takes, and has its own stall limit.
    if (deployment.deadlineAtMs - now < DEPLOY_TIMEOUT_MS / 2) updateDeployment(turn, extended);
  } else if (turn.isOverdue) {
    const what = isRestored ? "its tasks have not stopped" : "its volumes are not restored";
    fail(compose(`not done after ${printDuration(deployment.timeoutMs)}: ${what}`));
  }
}

/** The phase RESTORING of a deployment that has failed or was cancelled. It waits until the volumes' state is known. */
export function abortRewind(turn: Turn, rewind: Rewind): void {
  const { deployment, now, tx } = turn;
  const before = restoresOf(turn, rewind);
  // Once a node may have installed a volume, finishing the others is the only way to data that is consistent.
  if (before.every(({ phase }) => phase === Phase.DOWNLOADING || phase === Phase.FAILED))
    for (const restore of before.filter(isRestoringVolume))
      write(turn, () => endVolumeRestore(tx, { ...restore, isCancelled: true }, { error: "it was cancelled", now }));
  const restores = restoresOf(turn, rewind);
  const isUntouched = restores.filter(({ phase }) => phase === Phase.FAILED).length === rewind.volumes.length;
  if (isUntouched && !rewind.wasMismatched) {
    updateDeployment(turn, inPhase(deployment, RewindPhase.ABANDONED));
    return;
  }
  stopStack(turn);
  const isStopped = isStackStopped(turn);
  if (!turn.isOverdue && (restores.some(isRestoringVolume) || !isStopped)) return;
  const isRestored = isStopped && isComplete(restores, rewind);
  updateDeployment(turn, inPhase(deployment, isRestored ? RewindPhase.RESTORED : RewindPhase.MISMATCHED));
}

/** The phase RESTORED of a deployment that has failed or was cancelled: the remaining steps are applied at once. */
export function finishRewind(turn: Turn): void {
  const { deployment } = turn;
  const reason = noteOf(deployment.reason, deployment.why);
  for (const step of turn.steps().map((each) => currentStep(turn, each))) {
    if (step.state !== StepState.WAITING || step.action === Action.KEEP) continue;
    if (step.action === Action.REMOVE) {
      if (step.kind === StepKind.SERVICE) removeService(turn, step, StepState.DONE);
      continue;
    }
    const error = attempt(turn, () => applyStep(turn, currentStep(turn, step)));
    if (error === undefined) continue;
    stopStack(turn);
    const both = compose(reason, `\nfailed to roll back ${stepTitle(step)}: `, error);
    updateDeployment(turn, withFailure(inPhase(deployment, RewindPhase.MISMATCHED), both));
    return;
  }
  replaceOutdated(turn);
  updateDeployment(turn, withFailure(deployment, reason));
}

function restoresOf({ deployment, tx }: Turn, { volumes }: Rewind): readonly NormalizedVolumeRestore[] {
  return volumes.flatMap((name) => tx.volumeRestores.byVolume(name)).filter(({ groupId }) => groupId === deployment.id);
}

function isComplete(restores: readonly NormalizedVolumeRestore[], { volumes }: Rewind): boolean {
  return restores.filter(({ phase }) => phase === Phase.COMPLETE).length === volumes.length;
}

function inPhase(deployment: NormalizedDeployment, phase: Rewind_Phase): NormalizedDeployment {
  return { ...deployment, rewind: deployment.rewind && { ...deployment.rewind, phase } };
}
