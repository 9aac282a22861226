// Keeps room on the standby for the tasks that are about to fail over. The home's other tasks are replaced first, and
// would otherwise take it.

import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { isTerminal } from "../../../proto/model/task/state.ts";
import type { Filter } from "../../placement/filters.ts";
import type { NodeLoad } from "../../placement/node-load.ts";
import type { ReadTx } from "../../store/tx.ts";
import { ruleOf } from "../placement/rule.ts";
import { type ServiceSlot, needsTask, tasksOfSlot } from "../placement/slots.ts";

export function failoverRoomFilter(tx: ReadTx, task: NormalizedTask): Filter | undefined {
  const own = task.spec.reservations;
  if ((own.nanoCpus === 0 && own.memoryBytes === 0) || tx.volumes.count() === 0) return undefined;
  const displaced = (load: NodeLoad): readonly ServiceSlot[] => {
    const slots = arrivingOn(tx, load.node.id);
    const exceeds = (key: "memoryBytes" | "nanoCpus", free: number): boolean =>
      own[key] > 0 && slots.reduce((sum, { service }) => sum + service.spec.task.reservations[key], own[key]) > free;
    if (slots.some(({ service }) => service.id === task.serviceId)) return [];
    return exceeds("nanoCpus", load.cpus.free) || exceeds("memoryBytes", load.memory.free) ? slots : [];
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
    .flatMap(({ ownerId }) => tx.volumes.get(ownerId) ?? []);
  const promoted = tx.volumes.byNode(nodeId).filter(({ activation }) => activation?.awaitsLease === true);
  const hasArrived = (task: NormalizedTask): boolean => task.nodeId === nodeId && !isTerminal(task.status.state);
  return [...lost, ...promoted]
    .flatMap((copy) => ruleOf(tx, copy).users)
    .filter((slot) => needsTask(tx, slot) && !tasksOfSlot(tx, slot).some(hasArrived));
}
