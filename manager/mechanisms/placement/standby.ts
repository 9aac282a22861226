// Standbys are successors that are placed and prepared while the task they replace is running, and start only after it
// has stopped. A standby may get that task's node, host ports and reservations. It is derived here, not stored.

import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isFixedPort, portsCollide } from "../../../proto/model/network/port.ts";
import { isMoveCause, movesStopFirst } from "../../../proto/model/service/move-plan.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { UPDATE_CAUSE, currentPlan } from "../../../proto/model/service/update-plan.ts";
import { isKeepableCopy } from "../../../proto/model/volume/kept-copies.ts";
import { stripPrefixLength } from "../../../proto/base/ip.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isAvailable } from "./filters.ts";
import { NodeLoad } from "./node-load.ts";

/** Returns the task that this one replaces, while that task should run and has not exited. */
export function predecessorOf(tx: ReadTx, { replaces }: NormalizedTask): NormalizedTask | undefined {
  const task = replaces === "" ? undefined : tx.tasks.get(replaces);
  return task !== undefined && wantsToRun(task.desiredState) && !isTerminal(task.status.state) ? task : undefined;
}

/**
 * Returns the predecessor if it must stop before this task starts. Data is another reason to wait (volumes/writers.ts).
 */
export function stopsBefore(tx: ReadTx, service: NormalizedService, task: NormalizedTask): NormalizedTask | undefined {
  const predecessor = predecessorOf(tx, task);
  if (predecessor === undefined) return undefined;
  const isOrdered =
    task.cause === UPDATE_CAUSE
      ? !currentPlan(service).startFirst
      : isMoveCause(task.cause) && movesStopFirst(service.spec);
  // A task may first write to a private copy as it stops, so only its exit tells where its successor can run.
  const mayLeaveData = predecessor.spec.container.mounts.some(isKeepableCopy) && !isOnDownNode(tx, predecessor);
  const mustWait =
    isOrdered ||
    mayLeaveData ||
    sharedAddressNetworks(task, predecessor).length > 0 ||
    sharesExclusiveResource(task, predecessor);
  return mustWait || hasBorrowedRoom(tx, task, predecessor) ? predecessor : undefined;
}

/**
 * Whether the task was placed using its predecessor's resources. It then stays a standby even if the order changes to
 * start-first.
 */
export function hasBorrowedRoom(tx: ReadTx, task: NormalizedTask, predecessor: NormalizedTask): boolean {
  const node = task.nodeId === predecessor.nodeId ? tx.nodes.get(task.nodeId) : undefined;
  if (node === undefined || task.desiredState !== TaskState.READY || task.status.state < TaskState.ASSIGNED)
    return false;
  const load = new NodeLoad(node, tx.tasks.byNode(node.id));
  load.drop(task.id);
  const most = task.spec.placement.maxReplicasPerNode;
  return !load.hasRoomFor(task) || (most > 0 && load.tasksOf(task.serviceId) >= most);
}

/** Returns the predecessor that the scheduler ignores when it places this task. */
export function displacedPredecessor(tx: ReadTx, task: NormalizedTask): NormalizedTask | undefined {
  const service = tx.services.get(task.serviceId);
  if (service === undefined || task.desiredState !== TaskState.READY) return undefined;
  return stopsBefore(tx, service, task) ?? addresslessStandbyOf(tx, task);
}

/** Whether the successor is meant for another node. During an update, a drain's successors have the update's cause. */
export function isMoving(tx: ReadTx, { cause, replaces }: NormalizedTask): boolean {
  const node = tx.nodes.get(tx.tasks.get(replaces)?.nodeId ?? "");
  return isMoveCause(cause) || (node !== undefined && !isAvailable(node));
}

/**
 * A move's standby is prepared without the slot's static address, and is replaced once the address is free. Returns the
 * standby that this task replaces in that way. The task inherits the room that it held on its node.
 */
export function addresslessStandbyOf(tx: ReadTx, task: NormalizedTask): NormalizedTask | undefined {
  if (staticNetworks(task).length === 0 || !isMoving(tx, task)) return undefined;
  return tx.tasks
    .bySlot(task)
    .filter(({ desiredState, replaces }) => desiredState === TaskState.REMOVE && replaces === task.replaces)
    .find((other) => other.nodeId !== "" && !isTerminal(other.status.state) && !isOnDownNode(tx, other));
}

/** Whether both are on one node and were given the same host port or named generic resource. */
export function sharesExclusiveResource(task: NormalizedTask, other: NormalizedTask): boolean {
  if (task.nodeId !== other.nodeId || task.status.state < TaskState.ASSIGNED) return false;
  const names = new Set(other.generic.flatMap((each) => each.names));
  return sharesHostPort(task, other) || task.generic.some((each) => each.names.some((name) => names.has(name)));
}

/** IDs of the networks on which both tasks have their slot's static address. The standby is prepared without these. */
export function sharedAddressNetworks(task: NormalizedTask, predecessor: NormalizedTask): readonly string[] {
  const held = staticNetworks(predecessor);
  // The predecessor may have got the address automatically, before it became static.
  const isStatic = (address: string): boolean =>
    task.spec.networks.some(({ addresses }) => addresses.includes(stripPrefixLength(address)));
  return staticNetworks(task).filter(
    (id) =>
      held.includes(id) ||
      predecessor.networks.some(({ addresses, networkId }) => networkId === id && addresses.some(isStatic)),
  );
}

/** Whether the task was allocated without its static address. It must never start. */
export function lacksStaticAddress(task: NormalizedTask): boolean {
  if (task.status.state === TaskState.NEW) return false;
  return staticNetworks(task).some((id) => !task.networks.some(({ networkId }) => networkId === id));
}

/** IDs of the networks on which the spec gives the slot a static address. */
export function staticNetworks({ slot, spec }: Pick<NormalizedTask, "slot" | "spec">): readonly string[] {
  return slot === 0
    ? []
    : spec.networks.filter(({ addresses }) => addresses.length >= slot).map(({ target }) => target);
}

function sharesHostPort(a: NormalizedTask, b: NormalizedTask): boolean {
  const held = b.ports.filter(isFixedPort);
  return a.ports.some((port) => isFixedPort(port) && held.some((other) => portsCollide(port, other)));
}
