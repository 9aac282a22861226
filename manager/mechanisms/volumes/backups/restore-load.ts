// What a restore must fit beside: the other volumes of its tasks, and the tasks that will follow other volumes.

import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { isTerminal } from "../../../../proto/model/task/state.ts";
import { LoadBook } from "../../placement/load-book.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type ServiceSlot, plannedTask, tasksOfSlot, withPartners } from "../placement/slots.ts";
import { requirementsOf, storedHomeOf } from "../requirements.ts";
import { homedMounts, nextTaskOf, usesOf } from "../uses.ts";
import { activeVolumeRestoreOf, isLost } from "./restores.ts";
import { ownersOf } from "./users.ts";

/** Adds the slots that must run on the same node as these owners of the volume, because they share another one. */
export function withSharers(tx: ReadTx, volume: string, owners: readonly ServiceSlot[]): readonly ServiceSlot[] {
  const keyOf = ({ service, slot }: ServiceSlot): string => `${service.id}.${slot}`;
  const group = new Map(owners.map((owner) => [keyOf(owner), owner]));
  // A map's iteration includes the entries that are added meanwhile.
  for (const { service, slot } of group.values())
    for (const { name } of usesOf(service, nextTaskOf(service, slot))) {
      const home = storedHomeOf(tx, service, name);
      for (const other of name === volume ? [] : ownersOf(tx, name))
        if (home === undefined || storedHomeOf(tx, other.service, name) === home) group.set(keyOf(other), other);
    }
  return withPartners(tx, [...group.values()]);
}

/** The nodes that have, or are restoring, the slot's volumes, unless they are lost. */
export function nodesOfVolumes(tx: ReadTx, { service, slot }: ServiceSlot, except?: string): readonly string[] {
  const task = nextTaskOf(service, slot);
  const requirements = requirementsOf(tx, service, task);
  const copiesOf = (name: string): readonly string[] =>
    requirements.find((each) => each.name === name)?.copies.map(({ nodeId }) => nodeId) ?? [];
  return usesOf(service, task)
    .filter(({ name }) => name !== except)
    .flatMap(({ name }) => activeVolumeRestoreOf(tx, name)?.nodeId ?? copiesOf(name))
    .filter((id) => !isLost(tx, id));
}

/** The nodes' load once every waiting task has started on its data, without the tasks of `users`. */
export function bookAfterRestores(tx: ReadTx, users: readonly ServiceSlot[]): LoadBook {
  const book = LoadBook.of(tx);
  for (const task of users.flatMap((user) => tasksOfSlot(tx, user))) book.drop(task);
  for (const service of tx.services.all().filter((each) => !each.pendingDelete && homedMounts(each).length > 0))
    for (let slot = 1; slot <= (replicasOf(service.spec) ?? 0); slot += 1) {
      const other = { service, slot };
      if (users.some((user) => user.service.id === service.id && user.slot === slot)) continue;
      if (tasksOfSlot(tx, other).some((task) => !isTerminal(task.status.state) && !isLost(tx, task.nodeId))) continue;
      const [nodeId] = nodesOfVolumes(tx, other);
      if (nodeId !== undefined) book.put(plannedTask(other, nodeId));
    }
  return book;
}
