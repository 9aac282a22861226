// Takes back a change whose command has given up waiting. Unlike a rollback, it also restores the previous spec, so
// that a later rollback does not bring the failed change back.

import { equalValues } from "../../../proto/base/equal.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { UpdateServiceRequest, UpdateServiceResponse } from "../../../proto/gen/control.ts";
import { UpdateStatus } from "../../../proto/gen/objects.ts";
import type { ServiceSpec } from "../../../proto/gen/specs.ts";
import { newId } from "../../../proto/model/ids.ts";
import {
  type NormalizedService,
  type NormalizedServiceSpec,
  normalizeServiceSpec,
} from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { isUpdateHeld, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../proto/model/service/working-spec.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { withKeptVolumesOf } from "../../../proto/model/volume/anonymous.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { rollbackText } from "../../mechanisms/routing/protection/rollback.ts";
import { activeDeploymentSteps } from "../../persistence/store/lookups.ts";
import { addRevision, revisionsOf } from "../../persistence/store/revisions.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { authorOf } from "../../mechanisms/calls/author.ts";
import { checkServiceOwnership } from "./ownership/check.ts";
import { checkVersion } from "../../mechanisms/calls/versions.ts";
import { makesSameTasks } from "./last-working.ts";
import { hasNewImageOnData } from "./new-image.ts";
import { stoppedChange, withdrawSuccessors, withoutRun } from "./stop-change.ts";
import { paused } from "./steer-update.ts";
import { checkedRollback } from "./rollback-checks.ts";
import { type ServiceDeps, commitService, findService } from "./services.ts";
import { withEarlierSpec, withSpec } from "./update-service.ts";

/** Throws OutOfSequence for a stale version, and what a rollback throws. */
export function undoChange(
  deps: ServiceDeps,
  { id, undo, version }: UpdateServiceRequest,
  context: CallContext,
): Promise<UpdateServiceResponse> {
  return commitService(deps.store, (tx) => {
    const service = findService(tx, id);
    checkVersion({ found: service.meta.version, requested: version });
    const [, earlier, ...older] = revisionsOf(tx, service.id);
    if (earlier === undefined && undo?.onlyStops !== true)
      throw preconditionError(`service ${service.spec.name} has no change to undo`);
    const revision = { id: newId(deps.random), author: authorOf(tx, context, deps.leaderId), action: "undo" };
    if (earlier === undefined || undo?.onlyStops === true) {
      const stopped = stoppedChange(deps, tx, { service, earlier: earlier?.spec });
      tx.services.update(stopped.spec === service.spec ? stopped : addRevision(tx, stopped, revision));
      return { service: findService(tx, service.id), warnings: [] };
    }
    // Only a spec that the service has had may return.
    const known = (sent: ServiceSpec | undefined): NormalizedServiceSpec | undefined =>
      sent && older.find((revision) => equalValues(revision.spec, normalizeServiceSpec(sent)))?.spec;
    const replacesTasks = !makesSameTasks(earlier.spec, service.spec);
    const isPausedAgain = replacesTasks && undo?.wasPaused === true && !hasReachedNode(tx, service);
    // A version that a pause or a canary held back must not reach all tasks.
    const held = replacesTasks && !isPausedAgain ? undo?.workingSpec : undefined;
    const working = held && (known(held) ?? workingSpecOf(service));
    const spec = checkedRollback(deps, tx, { service, to: working ?? earlier.spec });
    checkServiceOwnership(tx, spec);
    if (hasNewImageOnData(tx, service, spec))
      throw preconditionError(
        `the new image has started on the service's data: if the old image can still read it, run "tsswarm service rollback ${spec.name}"`,
      );
    // A version that has never run stays an ordinary update, which can still fail and be rolled back.
    const ran = workingSpecOf(service) ?? spec;
    const hasRun = isJob(spec) || makesSameTasks(withKeptVolumesOf(spec, ran), ran);
    const isRollback = replacesTasks && !isPausedAgain && hasRun;
    const changed = isRollback ? withoutRun(tx, withEarlierSpec(tx, service, spec)) : withSpec(tx, service, spec);
    if (replacesTasks) keepDeploying(tx, changed);
    const { updateStatus: status } = service;
    const isMidUpdate = !replacesTasks && (isUpdateInProgress(status) || isUpdateHeld(status));
    const previousSpec = known(undo?.previousSpec) ?? (isMidUpdate ? changed.previousSpec : undefined);
    const updateStatus = isPausedAgain
      ? paused(UpdateStatus.create(), "as before a failed change")
      : changed.updateStatus;
    if (isPausedAgain) withdrawSuccessors(tx, service);
    const { inheritsMetadata } = service;
    tx.services.update(addRevision(tx, { ...changed, previousSpec, updateStatus, inheritsMetadata }, revision));
    const kept = rollbackText({ earlier: [working ?? earlier.spec], kept: [spec] });
    const warnings = kept === undefined ? [] : [asWarning("route-protection-kept", kept)];
    return { service: findService(tx, service.id), warnings };
  });
}

function hasReachedNode(tx: WriteTx, { id, specVersion }: NormalizedService): boolean {
  return tx.tasks
    .byService(id)
    .some((task) => task.specVersion === specVersion && task.status.state >= TaskState.ASSIGNED);
}

/**
 * Gives the steps of deployments in progress the service's new spec version. A deployment that waits for the service
 * would otherwise take the undo for a rollback of its own version, and fail.
 */
function keepDeploying(tx: WriteTx, { id, specVersion }: NormalizedService): void {
  for (const step of activeDeploymentSteps(tx))
    if (step.objectId === id && step.specVersion > 0) tx.deploymentSteps.update({ ...step, specVersion });
}
