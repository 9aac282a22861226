// Keeps tasks with their data while the cluster reboots a node, also if the node stays away after the reboot has
// stopped.

import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { maintenanceOf } from "../../../proto/model/maintenance/state.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { VolumeNames } from "./names.ts";
import { usesOf, writtenBy } from "./uses.ts";

/** Empty if no reboot waits for a node. */
export function rebootingNodeId(tx: ReadTx): string {
  return maintenanceOf(tx)?.reboot?.awaitedNodeId ?? "";
}

/** Whether the rebooting node has data of the service, which then waits for it whatever its policy. */
export function awaitsReboot(tx: ReadTx, { id, spec }: NormalizedService): boolean {
  const node = tx.nodes.get(rebootingNodeId(tx));
  const { mounts } = spec.task.container;
  if (node === undefined || mounts.length === 0) return false;
  const usersOf = new VolumeNames(tx, (service) => (service.id === id ? mounts : [])).on(node);
  return tx.volumes.byNode(node.id).some(({ name, shared, stale }) => !shared && !stale && usersOf(name).length > 0);
}

/**
 * Whether the task gets no successor until its rebooting node is back. This is for replicas that have a copy on each
 * node, whose successors no volume policy would keep from starting elsewhere without the data.
 */
export function staysForReboot(tx: ReadTx, task: NormalizedTask, service: NormalizedService): boolean {
  if (task.nodeId !== rebootingNodeId(tx) || task.slot === 0) return false;
  return writtenBy(task).length > 0 && usesOf(service, task).length === 0 && awaitsReboot(tx, service);
}
