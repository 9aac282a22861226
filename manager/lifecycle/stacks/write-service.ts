// Steps that write and restore services. Each write creates a revision, as an API update does. A published port or
// a route may move between services of the stack: it is removed from the old one when the new one is written.

import { halted } from "../services/halted.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { because } from "../../../proto/base/reason.ts";
import { Service } from "../../../proto/gen/objects.ts";
import type { PortConfig } from "../../../proto/gen/specs.ts";
import {
  type NormalizedService,
  type NormalizedServiceSpec,
  normalizeService,
  normalizeServiceSpec,
} from "../../../proto/model/objects.ts";
import { isIngressPort, printPort } from "../../../proto/model/network/port.ts";
import {
  type NormalizedDeployment,
  type NormalizedStep,
  Action,
  StepState,
  hasEnded,
} from "../../../proto/model/service/stack.ts";
import { withScaledCount } from "../../../proto/model/service/autoscale.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { isPaused } from "../../../proto/model/service/update-plan.ts";
import { liveService, liveServiceNamed } from "../../persistence/store/lookups.ts";
import { addRevision, revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { withLateProtection } from "../services/route-protection.ts";
import { serviceWithCounts } from "../services/counts.ts";
import { checkClaims } from "../services/networks.ts";
import { resolveReferences } from "../services/references.ts";
import { promoted, staysPaused } from "../services/steer-update.ts";
import { mayReturn, makesSameTasks, specAfterFailedDeploy } from "../services/last-working.ts";
import { checkedRollback, whyNoRollback } from "../services/rollback-checks.ts";
import { withEarlierSpec, withSpec } from "../services/update-service.ts";
import { checkAgainstCluster } from "../services/prepare.ts";
import { takeMaintenanceMode } from "./take-maintenance-mode.ts";
import { yieldTo } from "./take-routes.ts";
import { withKeptVolumesOf } from "../../../proto/model/volume/anonymous.ts";
import { withRetentionOf } from "../../../proto/model/volume/schedule-warnings.ts";
import { addedChanges, changesIn, isSameChange } from "../../mechanisms/volumes/sent-files.ts";
import { restoreCompletedTasks, revived } from "./trash/service.ts";

export interface Writer {
  readonly tx: WriteTx;
  readonly deployment: NormalizedDeployment;
  readonly newId: () => string;
}

/** Records in the step the spec that a failed deploy restores, unless it already has one. */
export function withRollbackSpec(tx: WriteTx, step: NormalizedStep): NormalizedStep {
  const service = liveService(tx, step.objectId);
  if (service === undefined || step.specBefore !== undefined || step.action === Action.CREATE) return step;
  const { runningTasks, desiredTasks } = serviceWithCounts(tx, service);
  const to = withRetentionOf(specAfterFailedDeploy(tx, service, tx.atMs), { as: service.spec });
  const specBefore = to === service.spec || whyNoRollback({}, tx, { service, to }) === undefined ? to : service.spec;
  const runningBefore = runningTasks < desiredTasks ? runningTasks : undefined;
  const remembered = { ...step, specBefore, runningBefore, backups: service.spec.backups };
  if (specBefore === service.spec) {
    const { previousSpec } = service;
    const previous = previousSpec && revisionsOf(tx, service.id).find(({ spec }) => isVersionOf(previousSpec, spec));
    return { ...remembered, previousRevision: previous?.number };
  }
  if (!mayReturn(tx, service)) return remembered;
  const pauseInterrupted = isPaused(service.updateStatus) ? service.updateStatus : undefined;
  return { ...remembered, specInterrupted: service.spec, pauseInterrupted };
}

/** The deploy's release names the revision before the step has created it. */
export function revisionIdOf({ id }: NormalizedStep): string {
  return `${id}-revision`;
}

/** Returns the step with the fields needed to track and undo it. */
export function writeService(writer: Writer, step: NormalizedStep): NormalizedStep {
  const { tx } = writer;
  const planned = resolveReferences(tx, normalizeServiceSpec(step.service));
  const spec = withLateProtection(tx, writer.deployment, { id: step.objectId, spec: planned });
  const before = step.action === Action.CREATE ? undefined : existing(tx, step);
  const remembered = withRollbackSpec(tx, step);
  const sentFiles = addedChanges({ before: before?.spec, spec });
  // The change stops their tasks, so a rollback must know how many were running before.
  for (const other of sentFiles.length === 0 ? [] : tx.deploymentSteps.byDeployment(step.deploymentId)) {
    const carried = other.id === step.id ? [] : changesIn(other.service?.task?.container?.mounts ?? []);
    if (carried.some((sent) => sentFiles.some((each) => isSameChange(each, sent))))
      tx.deploymentSteps.update(withRollbackSpec(tx, other));
  }
  // On restored data, a failing service must not return to the later spec by itself. A rollback is never rolled back.
  const change = writer.deployment.rewind === undefined ? withSpec : withEarlierSpec;
  const service = before === undefined ? created(writer, step, spec) : unpaused(tx, change(tx, before, spec));
  takeClaims(writer, service, ({ state }) => state === StepState.WAITING);
  checkAgainstCluster(tx, { id: service.id, spec }, before);
  const written = takeMaintenanceMode(tx, writer.deployment.id, step.halts === true ? halted(service) : service);
  put({ ...writer, newId: () => revisionIdOf(step) }, written, "stack deploy");
  if (before === undefined && step.halts === true) restoreCompletedTasks(writer, written);
  return { ...remembered, sentFiles, objectId: service.id, specVersion: service.specVersion, backups: spec.backups };
}

/** Restores the spec from before the deployment, recreating the service if it was removed. Returns its ID. */
export function rollBackService(writer: Writer, step: NormalizedStep): string {
  const { tx } = writer;
  const spec = resolveReferences(tx, normalizeServiceSpec(step.specBefore));
  const now = step.action === Action.REMOVE_FIRST ? liveService(tx, step.objectId) : existing(tx, step);
  if (now !== undefined && isVersionOf(now.spec, spec)) return now.id;
  // A rollback never runs a job, because an old migration must not run against the new schema.
  const service = halted(now === undefined ? created(writer, step, spec) : withEarlierSpec(tx, now, spec));
  // Ports and routes are taken back only from services that the rollback has yet to restore. A deployment that has
  // ended restores no others, so they keep theirs.
  takeClaims(writer, service, ({ state }) => state < StepState.UNDOING && !hasEnded(writer.deployment));
  // Unlike `checkConflicts`, this does not check the routes' certificates, because their secrets are restored later.
  checkClaims(tx, service.id, spec);
  put(writer, takeMaintenanceMode(tx, writer.deployment.id, service), "stack rollback");
  return service.id;
}

/**
 * Call it once the failed version's tasks have stopped. Brings back the update that the deployment had interrupted, or
 * else the previous spec, so that `service rollback` does not return to the failed version. Leaves a service alone
 * whose restored version a user has replaced.
 */
export function rollBackHistory(writer: Writer, step: NormalizedStep): void {
  const { tx } = writer;
  const service = liveService(tx, step.objectId);
  const restored = withKeptVolumesOf(normalizeServiceSpec(step.specBefore), service?.spec);
  if (service === undefined || !makesSameTasks(service.spec, restored)) return;
  if (step.specInterrupted === undefined) {
    const previousSpec = revisionsOf(tx, service.id).find(({ number }) => number === step.previousRevision)?.spec;
    // Without a working spec, as after an automatic rollback, the previous spec counts as the last that ran. That is
    // about to change, so the current spec is recorded as the working one.
    const workingSpec = service.workingSpec ?? (isJob(service.spec) ? undefined : service.spec);
    if (!equalValues(previousSpec, service.previousSpec)) tx.services.update({ ...service, previousSpec, workingSpec });
    return;
  }
  const spec = checkedRollback({}, tx, { service, to: normalizeServiceSpec(step.specInterrupted) });
  const changed = withSpec(tx, service, spec);
  put(writer, { ...changed, updateStatus: step.pauseInterrupted ?? changed.updateStatus }, "interrupted update");
}

/** The leader adds kept volumes and an autoscaler's count to a live spec, which a recorded one may therefore lack. */
function isVersionOf(live: NormalizedServiceSpec, recorded: NormalizedServiceSpec): boolean {
  return equalValues(live, withKeptVolumesOf(withScaledCount(recorded, live), live));
}

function existing(view: ReadTx, { objectId }: NormalizedStep): NormalizedService {
  const service = liveService(view, objectId);
  if (service === undefined)
    throw new SwarmError("NotFound", "it was removed during the deploy", { reason: because("object-removed") });
  return service;
}

function created(writer: Writer, { inheritsMetadata }: NormalizedStep, spec: NormalizedServiceSpec): NormalizedService {
  const { newId, tx } = writer;
  if (liveServiceNamed(tx, spec.name) !== undefined)
    throw new SwarmError("AlreadyExists", "another service of this name was created during the deploy");
  return revived(writer, normalizeService(Service.create({ id: newId(), spec, specVersion: 1, inheritsMetadata })));
}

/** A deploy applies to all tasks, so it resumes an earlier update that is paused or held by a canary. */
function unpaused(tx: WriteTx, service: NormalizedService): NormalizedService {
  const { updateStatus: status } = service;
  if (status === undefined || staysPaused(tx, service, tx.atMs)) return service;
  return { ...service, updateStatus: promoted(status, "by a stack deploy") };
}

function put({ tx, deployment, newId }: Writer, service: NormalizedService, action: string): void {
  const before = tx.services.get(service.id);
  const isSame = equalValues(before?.spec, service.spec);
  const revised = isSame ? service : addRevision(tx, service, { id: newId(), author: deployment.author, action });
  if (before === undefined) tx.services.create(revised);
  else tx.services.update(withoutOldPorts(revised, before.spec));
}

/** Takes the service's published ports and routes from services that the deployment has yet to change or remove. */
function takeClaims(
  writer: Writer,
  { id, spec }: NormalizedService,
  isToCome: (step: NormalizedStep) => boolean,
): void {
  const { tx, deployment } = writer;
  const wanted = new Map(
    spec.endpoint.ports.filter((port) => port.publishedPort !== 0).map((port) => [printPort(port), port]),
  );
  const withoutRoutes = yieldTo(tx, spec);
  if (wanted.size === 0 && withoutRoutes === undefined) return;
  const stays = (port: PortConfig): boolean => {
    const same = wanted.get(printPort(port));
    return same === undefined || !(isIngressPort(same) || isIngressPort(port));
  };
  for (const step of tx.deploymentSteps.byDeployment(deployment.id)) {
    const other = step.action !== Action.KEEP && isToCome(step) ? liveService(tx, step.objectId) : undefined;
    if (other === undefined || other.id === id) continue;
    const { endpoint } = other.spec;
    const left = endpoint.ports.every(stays)
      ? other.spec
      : { ...other.spec, endpoint: { ...endpoint, ports: endpoint.ports.filter(stays) } };
    const rest = withoutRoutes?.(other.id, left) ?? left;
    if (equalValues(rest, other.spec)) continue;
    tx.deploymentSteps.update(withRollbackSpec(tx, step));
    const moved = equalValues(rest.routes, other.spec.routes) ? "port" : "route";
    put(writer, withSpec(tx, other, rest), `${moved} moved to ${spec.name}`);
  }
}

/** Releases unused ports immediately, because the next step runs before the allocator does. */
function withoutOldPorts(service: NormalizedService, before: NormalizedServiceSpec): NormalizedService {
  const { endpoint, spec } = service;
  if (endpoint === undefined) return service;
  const old = new Set(before.endpoint.ports.map(printPort));
  for (const port of spec.endpoint.ports) old.delete(printPort(port));
  return { ...service, endpoint: { ...endpoint, ports: endpoint.ports.filter((port) => !old.has(printPort(port))) } };
}
