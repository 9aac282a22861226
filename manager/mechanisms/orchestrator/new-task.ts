// Creates and replaces the tasks of a slot. Every new task goes through here, which guarantees that a slot never has
// two desired tasks.

import { assert } from "../../../proto/base/assert.ts";
import type { UnixMs } from "../../../proto/base/clock.ts";
import { Task, TaskStatus } from "../../../proto/gen/objects.ts";
import { type NormalizedService, type NormalizedTask, normalizeTask } from "../../../proto/model/objects.ts";
import { isMoveCause, usesStandby } from "../../../proto/model/service/move-plan.ts";
import { TaskState, isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import { UPDATE_CAUSE, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import { staticNetworks, stopsBefore } from "../placement/standby.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { isHeldByVolume } from "../volumes/obstacle.ts";
import { earlierWriters } from "../volumes/writers.ts";
import { type TaskVersion, isSuspended, versionAfter } from "./update/held-back.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import { routeTargetsOf } from "../../../proto/model/routes/targets.ts";
import { type Slot, isTerminatedOrLost, isTerminated, slotOf } from "./slots.ts";
import { isOnlyRecord } from "../volumes/host-paths/last-task.ts";
import { isInterrupted } from "./update/failure.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import { exclusiveMounts } from "../../../proto/model/volume/storage.ts";
import { DeploymentState } from "../../../proto/model/service/stack.ts";
import { whyAwaitsFiles } from "../volumes/sent-files.ts";
import { whyAwaitsRelease } from "../volumes/release-holds.ts";

/** The spec defaults to the service's latest. */
export interface NewTaskOptions {
  readonly id: string;
  readonly now: UnixMs;
  /** Delay before the task starts. It is still placed and prepared at once. */
  readonly delayMs: number;
  readonly restarts: Pick<NormalizedTask, "restarts" | "restartedAtMs"> &
    Partial<Pick<NormalizedTask, "quickFailures">>;
  /** Becomes Task.cause. */
  readonly cause?: string;
}

export const NO_RESTARTS: NewTaskOptions["restarts"] = { restarts: 0, restartedAtMs: [] };

/**
 * Builds a task. Its desired state is READY while it must wait for its delay or for another task of the slot to stop,
 * and the restart pass then raises it to RUNNING. Only a standby waits for the task that it `replaces`.
 */
export function newTask(
  tx: ReadTx,
  service: NormalizedService,
  options: NewTaskOptions & {
    readonly slot: number;
    readonly nodeId?: string;
    readonly replaces?: string;
    /** Defaults to the job's latest run. */
    readonly jobIteration?: number;
    /** The version to copy. Defaults to the service's latest. */
    readonly like?: TaskVersion | undefined;
  },
): NormalizedTask {
  const { id, slot, nodeId = "", now, delayMs, replaces = "", cause = "", like } = options;
  const others = tx.tasks.bySlot({ serviceId: service.id, slot, nodeId });
  const waits = delayMs > 0 || others.some((task) => task.id !== replaces && !isTerminatedOrLost(tx, task));
  const spec = like?.spec ?? latestSpec(service);
  const task = Task.create({
    id,
    specVersion: like?.specVersion ?? service.specVersion,
    serviceId: service.id,
    slot,
    nodeId: slot === 0 ? nodeId : "",
    serviceName: service.spec.name,
    serviceLabels: service.spec.labels,
    defaultLog: tx.clusters.all()[0]?.spec.defaultLog ?? {},
    blocksMetadata: blocksMetadata(tx, service) || undefined,
    hasExclusiveData: exclusiveMounts(service.spec, spec.container.mounts).length > 0 || undefined,
    renewsVolumes: isRenewing(tx, spec) || undefined,
    routeTargets: like === undefined ? routeTargetsOf(service.spec) : like.routeTargets,
    status: TaskStatus.create({ state: TaskState.NEW, atMs: now, message: "created" }),
    desiredState: waits ? TaskState.READY : TaskState.RUNNING,
    notBeforeMs: delayMs > 0 ? now + delayMs : 0,
    generation: others.reduce((newest, other) => Math.max(newest, other.generation), 0) + 1,
    ...options.restarts,
    replaces,
    cause,
    jobIteration: options.jobIteration ?? service.jobStatus?.iteration ?? 0,
  });
  // Normalizing copies the specification, but tasks must share it to save memory.
  const normalized = { ...normalizeTask({ ...task, spec }), spec, ports: like?.ports ?? [] };
  return waits || !mustWait(tx, service, normalized) ? normalized : { ...normalized, desiredState: TaskState.READY };
}

/** A one-off run has the access of the service that it belongs to. */
function blocksMetadata(tx: ReadTx, service: NormalizedService): boolean {
  const owner = tx.services.get(service.spec.task.oneOff?.serviceId ?? "") ?? service;
  return isMigrated(tx, 5) && owner.inheritsMetadata !== true;
}

function isRenewing(tx: ReadTx, { volumeRenewal }: NormalizedTask["spec"]): boolean {
  return volumeRenewal !== undefined && tx.deployments.get(volumeRenewal)?.state === DeploymentState.DEPLOYING;
}

function latestSpec({ jobStatus, spec: { task } }: NormalizedService): NormalizedTask["spec"] {
  if (jobStatus?.request === undefined) return task;
  return { ...task, container: { ...task.container, env: [...task.container.env, ...jobStatus.request.env] } };
}

/** Whether the task must wait for another to exit or for its data, however long that takes. */
export function mustWait(tx: ReadTx, service: NormalizedService, task: NormalizedTask): boolean {
  if (isPlaceholder(task) || (whyAwaitsFiles(tx, task) ?? whyAwaitsRelease(tx, task)) !== undefined) return true;
  return stopsBefore(tx, service, task) !== undefined || earlierWriters(tx, service, task).length > 0;
}

/**
 * With `startFirst`, a running task keeps running until its successor does. Otherwise it is stopped at once. If the two
 * must not overlap, the successor is a standby and the task runs until that is prepared (handover.ts).
 */
export interface ReplaceOptions extends NewTaskOptions {
  readonly limit: number;
  readonly startFirst?: boolean;
  /** The version to copy, whatever the state of the update. */
  readonly like?: TaskVersion | undefined;
}

/**
 * Creates a successor in the slot of `old`, which is stopped at once or, with start-first, when the successor runs. A
 * slot with a static address stops first unless it gets a standby. `old` is only stopped if it already has a successor,
 * or is itself an obsolete successor of a task that is still desired. Returns false if the transaction is full.
 */
export function replaceTask(
  tx: WriteTx,
  pair: { readonly old: NormalizedTask; readonly service: NormalizedService },
  options: ReplaceOptions,
): boolean {
  const { old, service } = pair;
  const slot = slotOf(tx, old);
  if (slot?.outgoing?.id === old.id && isSuspended(slot, service))
    return stopTask(tx, slot.current, options.limit) && replaceTask(tx, pair, options);
  if (slot?.outgoing?.id === old.id || (slot !== undefined && isReverting(tx, slot, service)))
    return stopTask(tx, old, options.limit);
  const like = options.like ?? (options.cause === UPDATE_CAUSE ? undefined : versionAfter(tx, service, old));
  const ofUpdate = like === undefined ? causeOf(tx, old, service) : "";
  const mayRunOn =
    isMoveCause(options.cause) ||
    !hasStaticAddress(service, old) ||
    usesStandby(service.spec) ||
    isHeldByVolume(tx, service, old);
  // Without a cause, the task must leave at once. With one, if the successor has a new version, the task keeps running
  // until that version is prepared.
  const isUntried = ofUpdate !== "" && options.cause !== undefined;
  const runsOn = isServing(old) && (isUntried || (options.startFirst === true && mayRunOn));
  // The predecessor of a running task can stop, even if the succeed pass has not reached it yet.
  const done = runsOn ? slot?.outgoing : old;
  if (!tx.fits(options.limit, [done ?? old, { ...old, id: options.id }])) return false;
  if (done !== undefined) stopTask(tx, done, options.limit);
  const replaces = runsOn ? old.id : (slot?.outgoing?.id ?? "");
  // The replacement of a failed successor inherits its cause.
  const before = slot?.outgoing === undefined ? "" : old.cause;
  const cause = ofUpdate === "" ? (options.cause ?? before) : ofUpdate;
  const { slot: number, nodeId, jobIteration } = old;
  const fresh = newTask(tx, service, { ...options, slot: number, nodeId, jobIteration, replaces, like, cause });
  assert(
    !tx.tasks.bySlot(fresh).some((task) => wantsToRun(task.desiredState) && task.id !== replaces),
    `slot ${fresh.slot} of service ${service.spec.name} has no other desired task when it gets a new one`,
  );
  tx.tasks.create(fresh);
  return true;
}

/** Whether the slot has a static address, which only one task can hold at a time. */
export function hasStaticAddress({ spec }: NormalizedService, { slot }: NormalizedTask): boolean {
  return staticNetworks({ slot, spec: spec.task }).length > 0;
}

/** Any replacement that brings a slot to the latest spec during an update counts as part of it and is monitored. */
function causeOf(tx: ReadTx, old: NormalizedTask, service: NormalizedService): string {
  if (isInterrupted(old, service)) return UPDATE_CAUSE;
  return isUpdateInProgress(service.updateStatus) && isOutdated(tx, old, service) ? UPDATE_CAUSE : "";
}

/** Whether the successor is outdated or needless while its still-running predecessor matches the service again. */
export function isReverting(tx: ReadTx, { current, outgoing }: Slot, service: NormalizedService): boolean {
  if (outgoing === undefined || !isServing(outgoing)) return false;
  // If an update changed only the placement and was taken back, its standby is not outdated, because the restored
  // placement does not exclude it. It is recognized by its version number instead.
  const isNeedless =
    current.cause === UPDATE_CAUSE &&
    current.desiredState === TaskState.READY &&
    current.specVersion !== service.specVersion &&
    !isPlaceholder(current);
  return (isNeedless || isOutdated(tx, current, service)) && !isOutdated(tx, outgoing, service);
}

/** Sets the desired state to SHUTDOWN. Returns false if the transaction is full. */
export function stopTask(tx: WriteTx, task: NormalizedTask, limit: number): boolean {
  if (task.desiredState >= TaskState.SHUTDOWN) return true;
  const stopped = { ...task, desiredState: TaskState.SHUTDOWN };
  if (!tx.fits(limit, [stopped])) return false;
  tx.tasks.update(stopped);
  return true;
}

/** Marks the task to be stopped and then deleted. Returns false if the transaction is full. */
export function removeTask(tx: WriteTx, task: NormalizedTask, limit: number): boolean {
  if (task.desiredState >= TaskState.REMOVE) return true;
  const removed = { ...task, desiredState: TaskState.REMOVE };
  if (!tx.fits(limit, [removed])) return false;
  if (isTerminated(tx, removed) && !isOnlyRecord(tx, task)) tx.tasks.remove(task.id);
  else tx.tasks.update(removed);
  return true;
}
