// Keeps room on the standby for the tasks that are about to fail over. The home's other tasks are replaced first, and
// would otherwise take it.

import { isFixedPort } from "../../../../proto/model/network/port.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../../../proto/model/task/state.ts";
import type { Filter } from "../../placement/filters.ts";
import { NodeLoad } from "../../placement/node-load.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { ruleOf } from "../placement/rule.ts";
import { type ServiceSlot, needsTask, plannedTask, tasksOfSlot, whyNoRoom } from "../placement/slots.ts";
import { leasedCopies } from "./leases.ts";

export function failoverRoomFilter(tx: ReadTx, task: NormalizedTask): Filter | undefined {
  const { generic, memoryBytes, nanoCpus } = task.spec.reservations;
  const takesRoom = memoryBytes + nanoCpus + generic.length > 0 || task.ports.some(isFixedPort);
  if (!takesRoom || tx.volumes.count() === 0) return undefined;
  const displaced = (load: NodeLoad): readonly ServiceSlot[] => {
    const { node } = load;
    const slots = arrivingOn(tx, node.id);
    if (slots.length === 0 || !load.hasRoomFor(task) || slots.some(({ service }) => service.id === task.serviceId))
      return [];
    const planned = slots.map((slot) => plannedTask(slot, node.id));
    const fitsBeside = (tasks: readonly NormalizedTask[]): boolean =>
      whyNoRoom(tx, new NodeLoad(node, tasks), planned) === undefined;
    // The scheduler uses one filter for a group of tasks, and `task` may already be on the node. Without its ID, it
    // counts as one more task.
    const placed = {
      ...task,
      id: "",
      generic: load.chooseGeneric(task),
      status: { ...task.status, state: TaskState.ASSIGNED },
    };
    return fitsBeside(load.all()) && !fitsBeside([...load.all(), placed]) ? slots : [];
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

function arrivingOn(tx: ReadTx, nodeId: string): readonly ServiceSlot[] {
  const lost = tx.volumeJobs
    .byNode(nodeId)
    .filter(({ armed, peerNodeId }) => armed === true && isDown(tx.nodes.get(peerNodeId)))
    .flatMap((lease) => leasedCopies(tx, lease));
  const promoted = tx.volumes.byNode(nodeId).filter(({ activation }) => activation?.awaitsLease === true);
  const hasArrived = (task: NormalizedTask): boolean => task.nodeId === nodeId && !isTerminal(task.status.state);
  const users = [...lost, ...promoted].flatMap((copy) => ruleOf(tx, copy).users);
  return [...new Map(users.map((user) => [`${user.service.id}.${user.slot}`, user])).values()].filter(
    (slot) => needsTask(tx, slot) && !tasksOfSlot(tx, slot).some(hasArrived),
  );
}
