// Enforces a single writer: finds earlier tasks that may still write to a task's data and so block its start, without a
// time limit. A down node cannot report that its tasks have exited, so they count as exited only for a task that starts
// elsewhere on another copy, and never on shared storage.

import { cleanPath } from "../../../proto/base/path.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { isBehindNat } from "../../../proto/model/network/nat.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type {
  NormalizedNode,
  NormalizedService,
  NormalizedTask,
  NormalizedVolumeCopy,
} from "../../../proto/model/objects.ts";
import { isGlobal, isJob, maxConcurrentOf, replicasOf } from "../../../proto/model/service/mode.ts";
import {
  type SlotOfService,
  dataMountsOf,
  dataNameOf,
  declaredMount,
  exclusiveMounts,
  isPerSlot,
  isSingleReplica,
  mountSourceForSlot,
  storageKindOf,
} from "../../../proto/model/volume/storage.ts";
import { isShareable, singleWriterMounts } from "../../../proto/model/volume/sharing.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import type { Obstacle } from "../../../proto/model/volume/wait.ts";
import { unlockAdvice } from "../../../proto/model/autolock/locked.ts";
import { isForceDrained } from "../placement/filters.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { copyId } from "./copies.ts";
import { waitsForVolumes } from "./obstacle.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { HostStorage } from "../../../proto/gen/volumes.ts";

export interface Writer {
  readonly task: NormalizedTask;
  readonly node: NormalizedNode;
  /** Set if the node is down, and the task may still write to this shared storage. */
  readonly lostMount?: Mount | undefined;
}

export function earlierWriters(tx: ReadTx, service: NormalizedService, task: NormalizedTask): readonly Writer[] {
  const mounts = guardedMounts(service, task);
  const candidates = mounts.length === 0 ? [] : candidatesOf(tx, { service, task, mounts });
  const rivals = oneOffRivalsOf(tx, task);
  return [...candidates, ...rivals].flatMap((other) => {
    const node = tx.nodes.get(other.nodeId);
    if (node === undefined || other.id === task.id || !mayRun(other)) return [];
    if (isGlobal(service.spec) && other.nodeId !== task.nodeId) return [];
    const lostMount = isUnconfirmed(tx, other) ? sharedMountOf(tx, other, service) : undefined;
    if (lostMount !== undefined) return [{ task: other, node, lostMount }];
    // A job is meant to work beside other tasks, so only a lost writer or a rival of a one-off run holds it back.
    if (isJob(service.spec) && !rivals.includes(other)) return [];
    if (!isDown(node)) return [{ task: other, node }];
    const isReplaced = other.id === task.replaces && wantsToRun(other.desiredState);
    return isReplaced || other.nodeId === task.nodeId ? [{ task: other, node }] : [];
  });
}

/**
 * Whether the task is the only writer of shared storage, and its node is down without anyone knowing that it stopped.
 */
export function isLostWriter(tx: ReadTx, service: NormalizedService, task: NormalizedTask): boolean {
  return isUnconfirmed(tx, task) && isSoleSharedWriter(tx, service, task);
}

/** Whether the task may be running as the only writer of shared storage. */
export function isSoleSharedWriter(tx: ReadTx, service: NormalizedService, task: NormalizedTask): boolean {
  const isAlone = (task.spec.oneOff?.claims ?? []).length + guardedMounts(service, task).length > 0;
  return isAlone && !isGlobal(service.spec) && mayRun(task) && sharedMountOf(tx, task, service) !== undefined;
}

/**
 * Whether a task on a down node must never be orphaned, which would let a successor start beside it. This applies to a
 * lost writer, and with policy `wait` while the task should run or its host responds.
 */
export function isAwaitedWriter(tx: ReadTx, task: NormalizedTask): boolean {
  const service = tx.services.get(task.serviceId);
  const node = tx.nodes.get(task.nodeId);
  if (service === undefined || node === undefined || isGlobal(service.spec) || !mayRun(task)) return false;
  if (isLostWriter(tx, service, task)) return true;
  const exclusive = task.spec.oneOff?.claims ?? exclusiveMounts(service.spec, task.spec.container.mounts);
  const isAwaited = wantsToRun(task.desiredState) || (node.status.hostAnswers === true && !isForceDrained(node));
  return exclusive.length > 0 && isAwaited && waitsForVolumes(tx, service);
}

/** Explains why a task is waiting for this writer. */
export function waitingFor({ lostMount: mount, node, task }: Writer): Obstacle {
  const host = nodeName(node);
  if (mount === undefined)
    return {
      reason: `it is waiting for task ${taskName(task)} (${task.id}) to stop on ${host}: only one task at a time may write to its data`,
    };
  const source = mountSourceForSlot(mount, task) || mount.target;
  const what = mount.type === Mount_Type.BIND ? `bind mount ${source}` : `volume ${source}`;
  const reason = `${what} may still be in use on ${host}, ${stateOf(node)}, or make sure that the container has stopped and run "tsswarm node drain --force ${host}"`;
  return { reason, isLasting: true };
}

function stateOf(node: NormalizedNode): string {
  const host = nodeName(node);
  if (node.status.hostAnswers !== true) return `which is down or cut off from the managers: bring ${host} back`;
  const state = isBehindNat(node)
    ? "may be up behind NAT although its daemon does not respond"
    : "responds although its daemon does not";
  return `whose host ${state}: ${node.status.locked === true ? unlockAdvice(host) : `start tsswarmd on ${host}`}`;
}

/** The mounts that only one of the service's tasks at a time may write to. */
function guardedMounts({ spec }: NormalizedService, task: NormalizedTask): readonly Mount[] {
  const { mounts } = task.spec.container;
  const concurrent = maxConcurrentOf(spec);
  if (concurrent === undefined) return singleWriterMounts(spec, mounts);
  return dataMountsOf(mounts).filter(
    (mount) => (concurrent <= 1 || isPerSlot(mount)) && !isShareable(declaredMount(spec, mount)),
  );
}

/**
 * A node that is cut off from the managers looks like a dead one, and may still reach the storage. With `drain
 * --force`, the operator confirms that its tasks have stopped.
 */
function isUnconfirmed(tx: ReadTx, { nodeId }: NormalizedTask): boolean {
  const node = tx.nodes.get(nodeId);
  return node !== undefined && isDown(node) && !isForceDrained(node);
}

/** `waiting` is the service that wants to write next. */
function sharedMountOf(tx: ReadTx, task: NormalizedTask, waiting: NormalizedService): Mount | undefined {
  return dataMountsOf(task.spec.container.mounts)
    .filter((mount) => task.serviceId !== waiting.id || !isShareable(declaredMount(waiting.spec, mount)))
    .find((mount) => isOnSharedStorage(tx, mount, task));
}

/** A task with desired state READY has never been allowed to start. */
export function mayRun(task: NormalizedTask): boolean {
  const { desiredState, status } = task;
  if (isPlaceholder(task)) return false;
  return status.state >= TaskState.ASSIGNED && !isTerminal(status.state) && desiredState !== TaskState.READY;
}

/** The tasks of the same slot, and those of other services that have given up the same data. */
function candidatesOf(
  tx: ReadTx,
  info: { readonly service: NormalizedService; readonly task: NormalizedTask; readonly mounts: readonly Mount[] },
): readonly NormalizedTask[] {
  const { service, task, mounts } = info;
  // A single replica may have had another slot before it was scaled to 0, and each completion of a job has its own.
  const isAlone = isSingleReplica(service.spec) || maxConcurrentOf(service.spec) === 1;
  const own = isAlone ? tx.tasks.byService(service.id) : tx.tasks.bySlot(task);
  const removed = tx.services
    .byState("removing")
    .flatMap(({ id }) => (id === service.id ? [] : tx.tasks.byService(id)));
  const lost = tx.nodes
    .byState("down")
    .flatMap(({ id }) => tx.tasks.byNode(id))
    .filter(({ serviceId }) => serviceId !== service.id);
  if (removed.length + lost.length === 0) return own;
  const keys = mounts.flatMap((mount) => keysOf(mount, task));
  const left = [...removed, ...lost.filter((other) => isLeftBehind(tx, other, keys))];
  return [...own, ...left.filter((other) => writesTo(other, keys))];
}

/**
 * Whether the task is a lost writer of a service that was scaled to 0 or no longer mounts the data. Services that both
 * mount it write side by side anyway, so waiting would only add an outage.
 */
function isLeftBehind(tx: ReadTx, task: NormalizedTask, keys: readonly string[]): boolean {
  const service = tx.services.get(task.serviceId);
  if (service === undefined || service.pendingDelete || !isLostWriter(tx, service, task)) return false;
  return replicasOf(service.spec) === 0 || !writesTo({ ...task, spec: service.spec.task }, keys);
}

/** A task of `service run --with-volumes` and the other writers of its stack wait for whichever came first. */
function oneOffRivalsOf(tx: ReadTx, task: NormalizedTask): readonly NormalizedTask[] {
  if (task.spec.container.mounts.length === 0) return [];
  const claims = task.spec.oneOff?.claims ?? [];
  const rivals =
    claims.length > 0
      ? tx.tasks.all().filter((other) => writesTo(other, claims))
      : [...tx.services.byState("one-off"), ...tx.services.byState("removing")]
          .filter(({ spec }) => spec.task.oneOff !== undefined && writesTo(task, spec.task.oneOff.claims))
          .flatMap(({ id }) => tx.tasks.byService(id));
  return rivals.filter(({ serviceLabels }) => serviceLabels[STACK_LABEL] === task.serviceLabels[STACK_LABEL]);
}

export function writesTo(task: NormalizedTask, keys: readonly string[]): boolean {
  return dataMountsOf(task.spec.container.mounts).some((mount) =>
    keysOf(mount, task).some((key) => keys.includes(key)),
  );
}

/** Mounts that share a key may access the same files. */
export function keysOf(mount: Mount, task: SlotOfService): readonly string[] {
  return [mount.source, mount.volumeOptions["device"] ?? ""]
    .filter((source) => source !== "")
    .map((source) => mountSourceForSlot({ ...mount, source }, task))
    .map((source) => (source.startsWith("/") ? cleanPath(source) : source));
}

/** The service says so, or the task's node has found the data on a file server or a plugin. */
function isOnSharedStorage(tx: ReadTx, mount: Mount, task: NormalizedTask): boolean {
  const spec = tx.services.get(task.serviceId)?.spec;
  if (storageKindOf(spec === undefined ? mount : declaredMount(spec, mount)) === "shared") return true;
  return isSharedCopy(tx.volumes.get(copyId({ name: dataNameOf(mount, task), nodeId: task.nodeId })));
}

export function isSharedCopy(copy: NormalizedVolumeCopy | undefined): boolean {
  return copy?.shared === true && copy.hostStorage !== HostStorage.SOCKET;
}
