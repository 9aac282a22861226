// Updates a service to a new spec or rolls it back. The same transaction decides the effect on an update in progress,
// and the orchestrator's passes then replace the tasks.

import { preconditionError } from "../../../proto/base/errors.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import type { UpdateServiceRequest, UpdateServiceResponse } from "../../../proto/gen/control.ts";
import { UpdateStatus, UpdateStatus_State } from "../../../proto/gen/objects.ts";
import { newId } from "../../../proto/model/ids.ts";
import {
  type NormalizedService,
  type NormalizedServiceSpec,
  normalizeServiceSpec,
} from "../../../proto/model/objects.ts";
import { pendingCanary } from "../../../proto/model/routes/canary.ts";
import { hasSameSettings } from "../../../proto/model/service/docker-form.ts";
import { isJob, modeOf } from "../../../proto/model/service/mode.ts";
import { isPaused, isRollback, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../proto/model/service/working-spec.ts";
import { sameButPlacement } from "../../../proto/model/task/version.ts";
import { sameRouteTargets } from "../../../proto/model/routes/targets.ts";
import { withSharingOf } from "../../../proto/model/volume/sharing.ts";
import { withMounts } from "../../../proto/model/image/mounted-images.ts";
import { asMessage } from "../../../proto/model/note.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { withKeptNetworking } from "../../../proto/model/network/kept-settings.ts";
import { checkServiceOwnership } from "./ownership/check.ts";
import { checkLogDriver } from "../../../proto/model/task/log-warnings.ts";
import { logConfigOf } from "../../../proto/model/task/log-driver.ts";
import { addRevision, revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { spreadVolumesAfter, withGatheredReplicas } from "../../mechanisms/volumes/spread.ts";
import { authorOf } from "../../mechanisms/calls/author.ts";
import { backupWarnings } from "./backup-schedules.ts";
import { checkLossesConfirmed } from "./confirm-losses.ts";
import { withKeptVariables } from "../../mechanisms/validation/secret-variables.ts";
import { checkKeptProtection, routeLossesOfUpdate } from "./route-protection.ts";
import { checkNumber, fieldError } from "../../mechanisms/validation/fields.ts";
import { checkNoTaskHeld } from "./held-tasks.ts";
import { revertedReleaseOf } from "./rolled-back.ts";
import { hasFailed, lastWorkingSpec, makesSameTasks } from "./last-working.ts";
import { checkCanaryBase, checkedRollback } from "./rollback-checks.ts";
import { type ServiceDeps, type ServiceWrite, commitService, findService } from "./services.ts";
import { checkServiceData } from "./check-data.ts";
import { resolveReferences } from "./references.ts";
import { addServiceCredentials, checkedCredentials } from "./credentials.ts";
import { renameWarnings } from "./second-writer.ts";
import { resumed, staysPaused } from "./steer-update.ts";
import { checkImageVolumes } from "./storage-warnings.ts";
import { endedCanaryWarnings, withRequestedCanary } from "./traffic-canary.ts";
import { checkAgainstAutoscaler, checkedScaling, trialStatus, withTrialTask } from "./autoscale.ts";
import { checkAgainstCluster, preparedSpec, warningsOf } from "./prepare.ts";
import { spreadWarnings, withDeclaredSharing } from "./split-data.ts";
import { checkUnlistedSidecars } from "./sidecars.ts";
import { changedMounts, checkNotSwitched } from "./data-changes.ts";
import { endedByUpdate } from "./ended-protection.ts";
import { withUncoveredVolumes } from "./uncovered-volumes.ts";
import { renewForService } from "./ownership/stack-expiry.ts";
import { withKeptVolumesOf } from "../../../proto/model/volume/anonymous.ts";
import { rollbackWarnings } from "../../../proto/model/volume/schedule-end.ts";

const CANARY_MAX = 100_000;

type TimedTx = ReadTx & Pick<WriteTx, "atMs">;

/** A plan has no version, and lists the losses that the change would ask about. */
type UpdateRequest = Omit<UpdateServiceRequest, "version"> & { readonly version?: number; readonly isPlan?: boolean };

/** The new spec, and the action recorded in the revision. */
interface Change {
  readonly spec: NormalizedServiceSpec;
  readonly action: string;
  readonly isRollback: boolean;
}

/**
 * Throws OutOfSequence for a stale version. The name and mode cannot change. The previous spec is retained, and every
 * change creates a revision. An identical spec only resumes a paused update, as in Docker.
 */
export function updateService(
  deps: ServiceDeps,
  request: UpdateServiceRequest,
  context: CallContext,
): Promise<UpdateServiceResponse> {
  return commitService(deps.store, updateWrite(deps, request, context));
}

export function updateWrite(deps: ServiceDeps, request: UpdateRequest, context: CallContext): ServiceWrite {
  return (tx) => {
    const before = findService(tx, request.id);
    const { canary = 0, imageResolved: isResolved = false, imageVolumes, rollbackTo, version } = request;
    const sent = { imageVolumes, spec: withDroppedSettings(request, before.spec) };
    const options = { before: before.spec, isResolved };
    const requested = rollbackTo === undefined ? preparedSpec(tx, sent, options) : undefined;
    checkCanary(request);
    if (requested === undefined) checkImageVolumes(imageVolumes);
    const logins = checkedCredentials(request.logins?.logins ?? [], deps.random, context);
    const ignored = checkAgainstAutoscaler(tx, before, { requested, version });
    const change = requested === undefined ? rollbackChange(tx, before, request) : forward(requested);
    checkImmutable(before, change.spec, request);
    const spec = change.isRollback
      ? checkedRollback(deps, tx, { service: before, to: withDeclaredSharing(before, change.spec) })
      : resolveReferences(tx, change.spec, before.spec);
    if (!change.isRollback) checkAgainstCluster(tx, { id: before.id, spec }, before);
    if (!change.isRollback)
      checkLogDriver({ before: logConfigOf(before.spec.task.container), after: logConfigOf(spec.task.container) });
    // A rollback is checked too, because the earlier spec may mount a volume that another stack has taken since.
    checkServiceOwnership(tx, spec);
    if (!change.isRollback) checkServiceData(tx, { id: before.id, spec }, before);
    if (!change.isRollback) checkNotSwitched(tx, { before: before.spec, spec });
    const kept = change.isRollback ? checkKeptProtection({ before: before.spec, earlier: change.spec, spec }) : [];
    const splitsTraffic = request.trafficCanary !== undefined;
    const after = changedService(tx, before, { ...change, spec, canary, splitsTraffic });
    const changed = withRequestedCanary(tx, { before, after }, request);
    if (canary > 0 || splitsTraffic) checkCanaryBase(tx, changed);
    if (request.waits === true) checkNoTaskHeld(tx, before, changed);
    const specs = { before: before.spec, spec: changed.spec };
    const hidden = changedMounts(specs);
    // The user never named the volumes that tsswarm keeps for a service, and may not know that a new mount hides their
    // data. An update therefore needs a confirmation, unless the service discards them.
    const asks = !change.isRollback && spec.anonymousVolumes !== "discard";
    const losses = [
      ...(asks ? hidden : []),
      ...endedByUpdate(tx, specs),
      ...(change.isRollback ? [] : routeLossesOfUpdate(tx, specs)),
    ];
    const command = change.isRollback ? "service rollback" : "service update";
    if (request.isPlan !== true) checkLossesConfirmed(losses, { command, confirmed: request.confirmedLosses });
    renewForService(tx, spec);
    addServiceCredentials(tx, changed, logins);
    const revision = { id: newId(deps.random), author: authorOf(tx, context, deps.leaderId), action: change.action };
    if (!hasSameSettings(changed.spec, before.spec)) tx.services.update(addRevision(tx, changed, revision));
    else if (changed.updateStatus !== before.updateStatus) tx.services.update(changed);
    else if (changed !== before || request.raisesVersion === true) tx.services.rewrite(changed);
    const service = findService(tx, before.id);
    const warnings = [
      ...ignored,
      ...kept,
      ...(asks ? [] : hidden),
      ...endedCanaryWarnings({ before, after: service }),
      ...renameWarnings(tx, { before: before.spec, spec: service.spec }),
      ...checkUnlistedSidecars(tx, { before: before.spec, spec: service.spec }),
      ...backupWarnings(before.spec, service.spec),
      ...(service.specVersion === before.specVersion ? [] : rollbackWarnings(service)),
      ...spreadWarnings({ before, spec: service.spec }),
      ...warningsOf(tx, service.spec, imageVolumes),
    ];
    return { service, warnings, losses };
  };
}

/** Restores what a client may drop when it writes a spec back. */
function withDroppedSettings(
  { knowsUserns, spec }: UpdateRequest,
  before: NormalizedServiceSpec,
): NormalizedServiceSpec | undefined {
  const requested = spec && withKeptNetworking(normalizeServiceSpec(spec), before);
  if (requested === undefined) return undefined;
  const {
    composeLifecycle = before.task.composeLifecycle,
    networkOf = before.task.networkOf,
    placement,
  } = requested.task;
  const { follows } = placement.follows.length > 0 ? placement : before.task.placement;
  const { beside = before.task.placement.beside } = placement;
  const task = { ...requested.task, composeLifecycle, networkOf, placement: { ...placement, follows, beside } };
  // Docker's API lacks this setting, and without it the tasks would run as the host's root.
  const usernsMode = task.container.usernsMode || (knowsUserns === true ? "" : before.task.container.usernsMode);
  const secrets = withKeptVariables(task.container.secrets, before.task.container);
  return { ...requested, task: { ...task, container: { ...task.container, usernsMode, secrets } } };
}

/** Returns the service as it would be after an update to this spec. */
export function withSpec(tx: TimedTx, service: NormalizedService, spec: NormalizedServiceSpec): NormalizedService {
  checkImmutable(service, spec, {});
  return changedService(tx, service, { ...forward(spec), canary: 0 });
}

/** Like `withSpec`, but a canary continues with the new spec. */
export function withSpecInCanary(
  tx: TimedTx,
  service: NormalizedService,
  spec: NormalizedServiceSpec,
): NormalizedService {
  return changedService(tx, service, { ...forward(spec), canary: service.updateStatus?.canary ?? 0 });
}

/** Returns the service as it would be after a rollback to this spec, which must be the last one that ran. */
export function withEarlierSpec(
  tx: TimedTx,
  service: NormalizedService,
  spec: NormalizedServiceSpec,
): NormalizedService {
  const changed = changedService(tx, service, { spec, action: "rollback", isRollback: true, canary: 0 });
  return { ...changed, workingSpec: isJob(spec) ? undefined : spec };
}

function checkCanary({ canary, rollbackTo, trafficCanary }: UpdateRequest): void {
  if (trafficCanary !== undefined && rollbackTo !== undefined)
    throw fieldError("trafficCanary", "a rollback applies to all tasks: it cannot be combined with --canary-traffic");
  if (canary === undefined) return;
  checkNumber({ path: "canary", value: canary }, { min: 1, max: CANARY_MAX });
  if (rollbackTo !== undefined)
    throw fieldError("canary", "a rollback applies to all tasks: --canary cannot be combined with --rollback");
}

function checkImmutable(
  service: NormalizedService,
  spec: NormalizedServiceSpec,
  { canary }: Pick<UpdateServiceRequest, "canary">,
): void {
  const { name } = service.spec;
  if (spec.name !== name)
    throw fieldError("name", `renaming services is not supported: service ${name} keeps its name`);
  if (modeOf(spec) !== modeOf(service.spec))
    throw fieldError("mode", `service mode change is not allowed: service ${name} stays ${modeOf(service.spec)}`);
  if (canary !== undefined && isJob(spec))
    throw fieldError("canary", `service ${name} is a job and cannot have a canary: its next run uses the new spec`);
}

function forward(spec: NormalizedServiceSpec): Change {
  return { spec, action: "update", isRollback: false };
}

/** Throws FailedPrecondition if there is no spec to roll back to. */
function rollbackChange(tx: ReadTx, service: NormalizedService, { rollbackTo = 0 }: UpdateRequest): Change {
  const { name } = service.spec;
  if (rollbackTo === 0) {
    if (service.previousSpec === undefined) throw preconditionError(`service ${name} does not have a previous spec`);
    const isChange = !makesSameTasks(service.previousSpec, service.spec);
    const reverted = isChange ? revertedReleaseOf(tx, service.previousSpec) : undefined;
    if (reverted !== undefined)
      throw preconditionError(
        `the previous spec of service ${name} is from release ${reverted.number}, which was rolled back: to return to it anyway, add --to ${reverted.revision}`,
      );
    return { spec: service.previousSpec, action: "rollback", isRollback: true };
  }
  const kept = revisionsOf(tx, service.id);
  const revision = kept.find(({ number }) => number === rollbackTo);
  if (revision === undefined)
    throw preconditionError(
      `service ${name} has no revision ${rollbackTo} (available: ${kept.map(({ number }) => number).join(", ") || "none"})`,
    );
  if (rollbackTo === service.revision) throw preconditionError(`service ${name} is already at revision ${rollbackTo}`);
  return { spec: revision.spec, action: `rollback to ${rollbackTo}`, isRollback: true };
}

/** Returns the same object if nothing changes. */
function changedService(
  tx: TimedTx,
  service: NormalizedService,
  {
    spec: requested,
    isRollback,
    canary,
    splitsTraffic,
  }: Change & { readonly canary: number; readonly splitsTraffic?: boolean },
): NormalizedService {
  // An earlier revision, or a deploy that was planned earlier, may lack a volume that is kept by now.
  const kept = withKeptVolumesOf(withGatheredReplicas(service, checkedScaling(requested, service.spec)), service.spec);
  const spec = withUncoveredVolumes(tx, { before: service.spec, spec: kept, isRollback });
  const { task } = service.spec;
  const { updateStatus: status } = service;
  if (!isRollback && hasSameSettings(spec, service.spec)) {
    const { dockerForm } = spec;
    const same =
      dockerForm === service.spec.dockerForm ? service : { ...service, spec: { ...service.spec, dockerForm } };
    return isPaused(status) && !staysPaused(tx, service, tx.atMs) ? { ...same, updateStatus: resumed(status) } : same;
  }
  const sameTasks = makesSameTasks(service.spec, spec);
  const isMidUpdate = sameTasks && !isRollback && (isUpdateInProgress(status) || isPaused(status));
  const replacesCanary = canary > 0 && (status?.canary ?? 0) > 0;
  const baseline = (replacesCanary ? workingSpecOf(service) : undefined) ?? lastWorkingSpec(tx, service, tx.atMs);
  // Rolling back a canary must return to its baseline, never to an earlier canary, and no rollback to a failed version.
  const target = replacesCanary || splitsTraffic === true || (hasFailed(service) && !sameTasks) ? baseline : undefined;
  const previousSpec = (isMidUpdate ? withTasksOf(spec, service.previousSpec) : target) ?? service.spec;
  const ran = isMidUpdate ? service.workingSpec : baseline;
  // Setting --allow-metadata leaves `inheritsMetadata` in place, because a rollback of that update must restore the
  // inherited access. Only an update that removes the setting again clears it.
  const endsInheritedMetadata =
    !isRollback && task.container.allowMetadata !== undefined && spec.task.container.allowMetadata === undefined;
  const working = sameTasks && !isRollback ? withTasksOf(spec, ran) : ran;
  return {
    ...service,
    // Reusing the unchanged task spec object lets existing tasks be compared by identity.
    spec: sameTasks ? { ...spec, task } : withTrialTask(spec),
    // As after an automatic rollback, the failed version is nothing to return to.
    previousSpec: isRollback && hasFailed(service) && makesSameTasks(spec, previousSpec) ? undefined : previousSpec,
    spreadVolumes: spreadVolumesAfter(service, spec),
    inheritsMetadata: endsInheritedMetadata ? undefined : service.inheritsMetadata,
    workingSpec: working === undefined || makesSameTasks(working, previousSpec) ? undefined : working,
    specVersion: sameTasks ? service.specVersion : service.specVersion + 1,
    updateStatus: isRollback
      ? rollbackStatus(service, spec, tx.atMs)
      : sameTasks
        ? statusWithoutRestart(service, spec)
        : (canaryStatus(canary) ?? trialStatus(service, spec, tx.atMs)),
  };
}

/**
 * The update status after a change that restarts no tasks. Changing the update config resumes a paused update, unless a
 * canary holds it.
 */
function statusWithoutRestart(
  { spec: before, updateStatus: status }: NormalizedService,
  spec: NormalizedServiceSpec,
): UpdateStatus | undefined {
  if (!isPaused(status) || status.canary > 0) return status;
  const rules = isRollback(status) ? "rollback" : "update";
  return equalValues(before[rules], spec[rules]) ? status : resumed(status);
}

/**
 * The rollback target after a mid-update change that restarts no tasks: the earlier task spec with the other current
 * settings. Rolling back a bad image should not undo scaling that happened during the update.
 */
function withTasksOf(
  spec: NormalizedServiceSpec,
  earlier: NormalizedServiceSpec | undefined,
): NormalizedServiceSpec | undefined {
  if (earlier === undefined) return undefined;
  const routes = sameRouteTargets(spec, earlier) ? {} : { routes: earlier.routes };
  const target = { ...spec, task: earlier.task, endpoint: earlier.endpoint, ...routes };
  // The target keeps the current number of replicas, which may be allowed only by the sharing options of the current
  // mounts, so it keeps those too.
  const { mounts } = earlier.task.container;
  const declared = mounts.map((mount) => withSharingOf(mount, spec.task.container.mounts));
  return equalValues(declared, mounts) ? target : withMounts(target, declared);
}

/** Jobs have no rollback status, because their next run simply uses the other spec. */
function rollbackStatus(
  service: NormalizedService,
  spec: NormalizedServiceSpec,
  atMs: number,
): UpdateStatus | undefined {
  if (isJob(spec)) return undefined;
  const state = UpdateStatus_State.ROLLBACK_STARTED;
  // The canary's tasks must not get a larger share while they are being removed.
  const isToBaseline = sameButPlacement(spec.task, (workingSpecOf(service) ?? service.spec).task);
  const trafficCanary = isToBaseline ? pendingCanary(service.updateStatus) : undefined;
  // If the tasks' version stays, their earlier failures would count as this rollback's.
  const earlier = makesSameTasks(service.spec, spec) ? service.updateStatus : undefined;
  const forgivenSlots: readonly string[] =
    earlier === undefined ? [] : [...earlier.forgivenSlots, ...earlier.failedSlots];
  const message = asMessage("manually requested rollback");
  return UpdateStatus.create({ state, startedAtMs: atMs, ...message, trafficCanary, forgivenSlots });
}

function canaryStatus(canary: number): UpdateStatus | undefined {
  return canary === 0 ? undefined : UpdateStatus.create({ canary });
}
