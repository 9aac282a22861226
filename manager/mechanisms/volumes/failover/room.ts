// Keeps room on the standby for the tasks that are about to fail over. The home's other tasks are replaced first, and
// would otherwise take it.

import { isFixedPort } from "../../../../proto/model/network/port.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedTask, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { TaskState, isTerminal } from "../../../../proto/model/task/state.ts";
import type { Filter } from "../../placement/filters.ts";
import { NodeLoad } from "../../placement/node-load.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { linkedSlots } from "../links/group.ts";
import { ruleOf, slotsOn } from "../placement/rule.ts";
import { type ServiceSlot, distinctSlots, needsTask, plannedTask, tasksOfSlot, whyNoRoom } from "../placement/slots.ts";
import { nextTaskOf, usesOf } from "../uses.ts";
import { leasedCopies } from "./leases.ts";

export function failoverRoomFilter(tx: ReadTx, task: NormalizedTask): Filter | undefined {
  const { generic, memoryBytes, nanoCpus } = task.spec.reservations;
  const takesRoom = memoryBytes + nanoCpus + generic.length > 0 || task.ports.some(isFixedPort);
  if (!takesRoom || tx.volumes.count() === 0) return undefined;
  const displaced = (load: NodeLoad): readonly ServiceSlot[] => {
    const { node } = load;
    const choices = arrivingOn(tx, node.id).filter(
      (slots) => slots.length > 0 && slots.every(({ service }) => service.id !== task.serviceId),
    );
    if (choices.length === 0 || !load.hasRoomFor(task)) return [];
    const fitBeside = (slots: readonly ServiceSlot[], tasks: readonly NormalizedTask[]): boolean =>
      whyNoRoom(
        tx,
        new NodeLoad(node, tasks),
        slots.map((slot) => plannedTask(slot, node.id)),
      ) === undefined;
    const kept = choices.find((slots) => fitBeside(slots, load.all()));
    if (kept === undefined) return [];
    // The scheduler uses one filter for a group of tasks, and `task` may already be on the node. Without its ID, it
    // counts as one more task.
    const placed = {
      ...task,
      id: "",
      generic: load.chooseGeneric(task),
      status: { ...task.status, state: TaskState.ASSIGNED },
    };
    return fitBeside(kept, [...load.all(), placed]) ? [] : kept;
  };
  return {
    accepts: (load) => displaced(load).length === 0,
    reason: (count) => `resources kept for a failover on ${count} node${count === 1 ? "" : "s"}`,
    refusals: (load) =>
      displaced(load).map(({ service }) => ({
        message: `its resources are kept for the failover of service ${service.spec.name}`,
        remedy: "add a node, or lower the reservations",
      })),
  };
}

/**
 * Returns the slots with and without the services that only read the volumes. Those have no home, so the standby was
 * chosen without them, and they may not fit.
 */
function arrivingOn(tx: ReadTx, nodeId: string): readonly (readonly ServiceSlot[])[] {
  const lost = tx.volumeJobs
    .byNode(nodeId)
    .filter(({ armed, peerNodeId }) => armed === true && isDown(tx.nodes.get(peerNodeId)))
    .flatMap((lease) => leasedCopies(tx, lease));
  const promoted = tx.volumes.byNode(nodeId).filter(({ activation }) => activation?.awaitsLease === true);
  const hasArrived = (task: NormalizedTask): boolean => task.nodeId === nodeId && !isTerminal(task.status.state);
  const absent = (slots: readonly ServiceSlot[]): readonly ServiceSlot[] =>
    distinctSlots(slots).filter((slot) => needsTask(tx, slot) && !tasksOfSlot(tx, slot).some(hasArrived));
  const copies = [...lost, ...promoted];
  const users = copies.flatMap((copy) => ruleOf(tx, copy).users);
  const readers = copies.flatMap((copy) => readersOf(tx, copy));
  const [owners, all] = [absent(users), absent([...users, ...readers])];
  return all.length > owners.length ? [all, owners] : [owners];
}

function readersOf(tx: ReadTx, copy: NormalizedVolumeCopy): readonly ServiceSlot[] {
  const reads = ({ service, slot }: ServiceSlot): boolean =>
    !isJob(service.spec) &&
    usesOf(service, nextTaskOf(service, slot)).some(({ isOwner, name }) => name === copy.name && !isOwner);
  return slotsOn(tx, copy)
    .slice(0, 1)
    .flatMap((first) => linkedSlots(tx, first).filter(reads));
}
