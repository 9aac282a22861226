// Keeps a release's tasks together with its files. The node changes a volume when the first task that has the change
// starts, so the tasks that would see it stop once that one is prepared, and their successors wait for their own update.
// A rollback stops the new tasks in the same way, and holds the old ones until a job has undone the change.

import type { FilesChange, Mount, ServiceSpec } from "../../../proto/gen/specs.ts";
import type { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import {
  DeploymentState,
  type NormalizedDeployment,
  STACK_LABEL,
  hasEnded,
} from "../../../proto/model/service/stack.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { isBoundFile } from "../../../proto/model/volume/bound-file.ts";
import { DIRECTORY_LABEL, seesChange } from "../../../proto/model/volume/directory.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isFinished } from "./jobs.ts";
import { mayRun } from "./writers.ts";
import { isReason } from "../../../proto/base/reason.ts";
import { mayBeMigrating } from "../../../proto/model/task/slow-start.ts";

export interface Sent {
  readonly volume: string;
  readonly change: FilesChange;
}

export function changesIn(mounts: readonly Mount[]): readonly Sent[] {
  return mounts.flatMap(({ filesChange: change, source: volume }) => (change ? { volume, change } : []));
}

/** The changes that `spec` has and `before` lacks. */
export function addedChanges(specs: Readonly<Record<"before" | "spec", ServiceSpec | undefined>>): readonly Sent[] {
  const had = changesIn(specs.before?.task?.container?.mounts ?? []);
  return changesIn(specs.spec?.task?.container?.mounts ?? []).filter(
    (sent) => !had.some((each) => isSameChange(each, sent)),
  );
}

/** A time for FilesChange that is later than every change of these mounts and volumes. */
export function nextChangeMs(
  tx: ReadTx,
  { mounts, nowMs, volumes }: Readonly<{ mounts: readonly Mount[]; volumes: readonly string[]; nowMs: number }>,
): number {
  const times = [
    ...mounts.map(({ filesChange }) => filesChange?.atMs ?? 0),
    ...volumes.flatMap((name) => tx.volumes.byName(name)).map(({ directory }) => directory?.changedAtMs ?? 0),
  ];
  // Undoing a change takes the millisecond after it.
  return times.reduce((latest, atMs) => Math.max(latest, atMs + 2), Math.floor(nowMs));
}

export function isSameChange(a: Sent, b: Sent): boolean {
  return a.volume === b.volume && a.change.atMs === b.change.atMs;
}

/** The changes that the deployment has given to services so far. */
export function sentBy(tx: ReadTx, { id }: NormalizedDeployment): readonly Sent[] {
  const all = tx.deploymentSteps
    .byDeployment(id)
    .flatMap(({ sentFiles }) => sentFiles.flatMap(({ change, volume }) => (change ? { volume, change } : [])));
  return [...new Map(all.map((sent) => [`${sent.change.atMs} ${sent.volume}`, sent])).values()];
}

export function settledBy({ volume, work }: VolumeJob): (Sent & { readonly undo: boolean }) | undefined {
  const { change, undo = false } = work?.$case === "settle" ? work.value : {};
  return change && { volume, change, undo };
}

/** Explains why the task may not start yet. Returns undefined if it may. */
export function whyAwaitsFiles(tx: ReadTx, task: NormalizedTask): string | undefined {
  const mounts = task.spec.container.mounts.filter(
    (mount) => DIRECTORY_LABEL in mount.volumeLabels || isBoundFile(mount),
  );
  if (mounts.length === 0) return undefined;
  // Other tasks wait only for a change that is prepared, so they could start in the same moment as this one.
  if (task.status.state < TaskState.ASSIGNED && pendingChanges(tx, task).length > 0)
    return "it is waiting for a node, because it changes the files in a volume";
  const [earlier] = tasksBehind(tx, task);
  if (earlier !== undefined)
    return `it is waiting for task ${taskName(earlier)} (${earlier.id}) to stop, which uses the previous files`;
  const held = mounts.find((mount) => isHeldByDeployment(tx, task, mount) || isBeingChanged(tx, task, mount));
  return held && `it is waiting for a deploy that changes the files in volume ${held.source}`;
}

/** The tasks that must be replaced by ones that wait. `starting` are tasks that have a change and wait to start. */
export function tasksOnOtherFiles(tx: ReadTx, starting: readonly NormalizedTask[]): readonly NormalizedTask[] {
  const rollbacks = tx.deployments.all().filter(({ state }) => state === DeploymentState.ROLLING_BACK);
  const failed = rollbacks.flatMap((deployment) =>
    sentBy(tx, deployment).flatMap((sent) => {
      const onNodes = tx.volumes.byName(sent.volume).flatMap(({ nodeId }) => tx.tasks.byNode(nodeId));
      const tasks = onNodes.filter((task) => mayRun(task) && hasChange(task, sent));
      return tasks.some(mayBeMigrating) && !isReason(deployment.why, "cancelled") ? [] : tasks;
    }),
  );
  const behind = starting.filter(isPrepared).flatMap((task) => tasksBehind(tx, task));
  // A one-off command cannot be started again, so it is waited for.
  return [...new Set([...failed, ...behind])].filter(({ spec }) => spec.oneOff === undefined);
}

/** The task's changes, once for each copy that it may get and that lacks them. */
function pendingChanges(tx: ReadTx, task: NormalizedTask): readonly (Sent & { readonly nodeId: string })[] {
  return changesIn(task.spec.container.mounts).flatMap((sent) =>
    copiesFor(tx, task, sent.volume)
      .filter(({ changedAtMs }) => changedAtMs < sent.change.atMs)
      .map(({ nodeId }) => ({ ...sent, nodeId })),
  );
}

/** The tasks that may be running on files which this one would change, or that start on them once they have a node. */
function tasksBehind(tx: ReadTx, task: NormalizedTask): readonly NormalizedTask[] {
  return pendingChanges(tx, task).flatMap((sent) => {
    const unassigned = tx.services
      .byVolume(sent.volume)
      .flatMap(({ id }) => tx.tasks.byService(id))
      .filter(({ desiredState, status }) => desiredState === TaskState.RUNNING && status.state < TaskState.ASSIGNED)
      .filter(({ nodeId }) => [sent.nodeId, ""].includes(nodeId));
    return [...tx.tasks.byNode(sent.nodeId).filter(mayRun), ...unassigned].filter(
      ({ id, spec }) => id !== task.id && spec.container.mounts.some((mount) => isBehind(mount, sent)),
    );
  });
}

/** Whether another task is about to change what the mount shows, or a job is undoing such a change. */
function isBeingChanged(tx: ReadTx, task: NormalizedTask, mount: Mount): boolean {
  const isUndoing = tx.volumeJobs.byVolume(mount.source).some((job) => {
    const sent = isFinished(job) || ![job.nodeId, ""].includes(task.nodeId) ? undefined : settledBy(job);
    return sent?.undo === true && seesChange(mount, sent.change);
  });
  const isAhead = (other: NormalizedTask, appliedAtMs: number): boolean =>
    other.id !== task.id &&
    changesIn(other.spec.container.mounts).some((sent) => appliedAtMs < sent.change.atMs && isBehind(mount, sent));
  return (
    isUndoing ||
    copiesFor(tx, task, mount.source).some(({ changedAtMs, nodeId }) =>
      tx.tasks.byNode(nodeId).some((other) => isPrepared(other) && isAhead(other, changedAtMs)),
    )
  );
}

/** Whether the volume has another release's files. A service that the deployment leaves alone waits until it has ended. */
function isHeldByDeployment(tx: ReadTx, task: NormalizedTask, mount: Mount): boolean {
  const deployment = tx.deployments.byStack(mount.volumeLabels[STACK_LABEL] ?? "").find((each) => !hasEnded(each));
  if (deployment === undefined) return false;
  const seen = sentBy(tx, deployment).filter(
    ({ change, volume }) => volume === mount.source && seesChange(mount, change),
  );
  const copies = copiesFor(tx, task, mount.source);
  if (deployment.state === DeploymentState.ROLLING_BACK) {
    const jobs = tx.volumeJobs.byVolume(mount.source).flatMap((job) => settledBy(job) ?? []);
    return seen.some(
      (sent) => hasChange(task, sent) || (copies.length > 0 && !jobs.some((job) => isSameChange(job, sent))),
    );
  }
  return seen.some(
    (sent) => isBehind(mount, sent) && copies.some(({ changedAtMs }) => changedAtMs >= sent.change.atMs),
  );
}

/** The copies of a directory's volume that the task may get. */
function copiesFor(
  tx: ReadTx,
  task: NormalizedTask,
  volume: string,
): readonly { readonly nodeId: string; readonly changedAtMs: number }[] {
  return tx.volumes
    .byName(volume)
    .filter(({ directory, nodeId }) => directory !== undefined && [nodeId, ""].includes(task.nodeId))
    .map(({ directory, nodeId }) => ({ nodeId, changedAtMs: directory?.changedAtMs ?? 0 }));
}

function isBehind(mount: Mount, { change, volume }: Sent): boolean {
  return mount.source === volume && (mount.filesChange?.atMs ?? 0) < change.atMs && seesChange(mount, change);
}

function hasChange({ spec }: NormalizedTask, sent: Sent): boolean {
  return changesIn(spec.container.mounts).some((each) => isSameChange(each, sent));
}

/** Nothing is stopped for a task that lacks its node, its image or its files. */
function isPrepared(task: NormalizedTask): boolean {
  const { desiredState, status } = task;
  if (!wantsToRun(desiredState) || isTerminal(status.state) || isPlaceholder(task)) return false;
  return status.state >= TaskState.READY || (desiredState === TaskState.RUNNING && status.state >= TaskState.ASSIGNED);
}
