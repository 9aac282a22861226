// Finds what must move together: a task needs all its volumes on one node, and services that share a volume need the
// same copy. Followers and the services that they follow go along, with their own volumes, and so does the rest of a
// failover group.

import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../../proto/model/volume/move.ts";
import { isPerSlot } from "../../../../proto/model/volume/storage.ts";
import { isDesired, partnersOf } from "../../placement/followers.ts";
import { liveServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isAdmitted } from "../admission.ts";
import { copyId, copyOn } from "../copies.ts";
import { groupMatesOf } from "../links/failover-group.ts";
import { hasOneSlot } from "../placement/slots.ts";
import { requirementsOf } from "../requirements.ts";
import { nextTaskOf, usesOf } from "../uses.ts";

/** A slot of a service, and the source's volumes that it uses. */
export interface Member {
  readonly service: NormalizedService;
  readonly slot: number;
  readonly names: readonly string[];
}

export interface MoveGroup {
  readonly source: NormalizedNode;
  /** Sorted. */
  readonly volumes: readonly string[];
  readonly members: readonly Member[];
}

/** Returns a function that extends a list of the node's volumes to a group. */
export function groupsOn(tx: ReadTx, source: NormalizedNode): (names: readonly string[]) => MoveGroup {
  const live = tx.tasks.byNode(source.id).filter((task) => !isTerminal(task.status.state) && !isPlaceholder(task));
  const all = liveServices(tx).flatMap((service) => membersOf(tx, service, { source, live }));
  const byService = Map.groupBy(all, ({ service }) => service.id);
  const membersFor = (service: NormalizedService): readonly Member[] => {
    const slots = new Set(tx.tasks.byService(service.id).flatMap((task) => (isDesired(task) ? task.slot : [])));
    const found = byService.get(service.id) ?? [...slots].map((slot) => ({ service, slot, names: [] }));
    byService.set(service.id, found);
    return found;
  };
  return (names) => {
    const volumes = new Set(names);
    const members = new Set<Member>();
    // A set's iteration includes the values that are added meanwhile.
    for (const name of volumes) {
      for (const member of all.filter((each) => each.names.includes(name))) {
        const mates = groupMatesOf(tx, member).flatMap(({ service, slot }) =>
          all.filter((each) => each.service.id === service.id && (each.slot === slot || hasOneSlot(service))),
        );
        for (const joined of [member, ...mates, ...partnersOf(tx, member.service).flatMap(membersFor)]) {
          members.add(joined);
          for (const other of joined.names) volumes.add(other);
        }
      }
    }
    return { source, volumes: [...volumes].sort(), members: [...members] };
  };
}

export function servicesOf({ members }: MoveGroup): readonly string[] {
  return [...new Set(members.map(({ service }) => service.spec.name))].sort();
}

/** The member's tasks that should run, oldest first. */
export function desiredTasksOf(tx: ReadTx, { service, slot }: Member): readonly NormalizedTask[] {
  return tx.tasks
    .bySlot({ serviceId: service.id, slot, nodeId: "" })
    .filter(({ desiredState, status }) => wantsToRun(desiredState) && !isTerminal(status.state))
    .sort((a, b) => a.generation - b.generation);
}

function membersOf(
  tx: ReadTx,
  service: NormalizedService,
  { live, source }: { readonly live: readonly NormalizedTask[]; readonly source: NormalizedNode },
): readonly Member[] {
  const { mounts } = service.spec.task.container;
  const own = live.filter(({ serviceId, spec }) => serviceId === service.id && spec.container.mounts.length > 0);
  if (mounts.length === 0 && own.length === 0) return [];
  const isHere = (name: string): boolean => {
    const copy = tx.volumes.get(copyId({ name, nodeId: source.id }));
    return copy?.shared === false && isAdmitted(tx, service, copy);
  };
  const count = mounts.some(isPerSlot) ? Math.max(1, replicasOf(service.spec) ?? 1) : 1;
  const desired = tx.tasks.byService(service.id).filter(({ desiredState }) => wantsToRun(desiredState));
  const numbered = Array.from({ length: count }, (_, index) => index + 1);
  return [...new Set([...numbered, ...[...own, ...desired].map(({ slot }) => slot)])].flatMap((slot) => {
    const next = nextTaskOf(service, slot);
    const inUse = own.filter((task) => task.slot === slot).flatMap((task) => usesOf(service, task));
    const required = usesOf(service, next).some(({ name }) => isHere(name)) ? requirementsOf(tx, service, next) : [];
    const bound = required.filter(({ copies }) => copies.some(({ nodeId }) => nodeId === source.id));
    // A volume without a home, such as a read-only one, goes with the slot's other volumes.
    const homeless = usesOf(service, next).filter(({ name }) => !required.some((each) => each.name === name));
    // A task may still run on a copy that is no longer its home, and wait for its other volumes to follow.
    const current = inUse.filter(
      ({ name }) => !(copyOn(tx, source, name).stale && required.some((each) => each.name === name)),
    );
    const uses = [...current, ...bound, ...(inUse.length + bound.length > 0 ? homeless : [])];
    const names = [...new Set(uses.map(({ name }) => name))].filter(isHere);
    return names.length === 0 ? [] : [{ service, slot, names }];
  });
}
