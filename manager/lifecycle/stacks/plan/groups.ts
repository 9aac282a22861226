// Finds the services of a stack that must run together, and rejects a deploy if they have no node in common, because
// one would wait until the timeout.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import type { NormalizedNode, NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { SAME_NODE } from "../../../../proto/model/service/cluster-losses.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { hasSingleCopy } from "../../../../proto/model/volume/storage.ts";
import { partnersOf } from "../../../mechanisms/placement/followers.ts";
import { NodeLoad } from "../../../mechanisms/placement/node-load.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { hostOf, mayHaveData } from "../../../mechanisms/volumes/copies.ts";
import { linkedSlots } from "../../../mechanisms/volumes/links/group.ts";
import { type ServiceSlot, needsTask, plannedTask, slotsOf } from "../../../mechanisms/volumes/placement/slots.ts";
import { nodeArgument } from "../../../mechanisms/volumes/remedies/options.ts";
import { requirementsOf } from "../../../mechanisms/volumes/requirements.ts";
import { affectsPlacement, nextTaskOf } from "../../../mechanisms/volumes/uses.ts";
import type { Draft } from "./draft.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { failsOver } from "../../../../proto/model/volume/sized.ts";
import { deployedServices } from "../../../persistence/store/lookups.ts";

const NAMED_MAX = 5;

/** Call this after all steps are simulated. Adds the group's service IDs to `checked`. Throws FailedPrecondition. */
export function checkGroup({ real, stack, view }: Draft, first: NormalizedService, checked: Set<string>): void {
  const isBound = (service: NormalizedService): boolean =>
    belongsTo(service.spec, stack) && (hasSingleCopy(service.spec) || partnersOf(view, service).length > 0);
  if (checked.has(first.id) || real.services.get(first.id)?.spec === first.spec || !isBound(first)) return;
  // A service that no node suits waits for one, whatever its links.
  const group = linkedSlots(view, { service: first, slot: 1 }).filter(
    (each) => isBound(each.service) && view.nodes.all().some((node) => suits(node, each)),
  );
  for (const { service } of group) checked.add(service.id);
  // failover/plan.ts has stricter rules for these, and moves their volumes.
  if (group.length === 0 || hasFailover(group)) return;
  const nodes = view.nodes.all().filter((node) => group.every((each) => suits(node, each)));
  if (nodes.length === 0)
    reject(
      group.filter((each) => !view.nodes.all().every((node) => suits(node, each))),
      "no node meets all their constraints and platforms: make those compatible, or give the services separate volumes",
    );
  const running = group.filter((each) => needsTask(view, each) && nodes.some((node) => !whyFull(node, [each])));
  const reasons = nodes.map((node) => whyFull(node, running));
  const problem = (reasons.includes(undefined) ? undefined : reasons[0]) ?? whyApart(view, group, nodes);
  if (problem !== undefined) reject(group, problem);
}

/** The stack's linked slots after the deploy, and each other slot by itself. */
export function groupsOf({ stack, view }: Pick<Draft, "stack" | "view">): readonly (readonly ServiceSlot[])[] {
  const seen = new Set<string>();
  const keyOf = ({ service, slot }: ServiceSlot): string => `${service.id}.${slot}`;
  return deployedServices(view)
    .filter(({ spec }) => belongsTo(spec, stack) && spec.task.container.mounts.some((m) => affectsPlacement(spec, m)))
    .flatMap((service) => slotsOf(view, service))
    .flatMap((first) => {
      if (seen.has(keyOf(first))) return [];
      const group = linkedSlots(view, first);
      for (const each of group) seen.add(keyOf(each));
      return [group];
    });
}

export function hasFailover(group: readonly ServiceSlot[]): boolean {
  return group.some(
    ({ service: { spec } }) => spec.failover !== undefined && spec.task.container.mounts.some(failsOver),
  );
}

/** The copies with data that the slots are bound to. */
export function homesOf(view: ReadTx, slots: readonly ServiceSlot[]): readonly NormalizedVolumeCopy[] {
  const homes = slots
    .flatMap(({ service, slot }) => requirementsOf(view, service, nextTaskOf(service, slot)))
    .flatMap(({ copies }) => (copies.length === 1 ? copies : []))
    .filter((copy) => mayHaveData(view, copy) && !copy.shared);
  return [...new Map(homes.map((copy) => [copy.id, copy])).values()];
}

export function namesOf(slots: readonly ServiceSlot[]): string {
  return shortList([...new Set(slots.map(({ service }) => service.spec.name))].sort(), NAMED_MAX);
}

function suits(node: NormalizedNode, { service }: ServiceSlot): boolean {
  return meetsPlacement(node, service.spec.task.placement);
}

function reject(slots: readonly ServiceSlot[], problem: string): never {
  const names = namesOf(slots);
  if (slots.some(({ service }) => service.spec.task.placement.beside !== undefined))
    throw preconditionError(
      `docker.sock, host paths or network_mode: host keep the tasks of ${names} on one node, but ${problem}; to let them run apart, add --ignore ${SAME_NODE}`,
    );
  throw preconditionError(`volumes or a network mode keep the tasks of ${names} on one node, but ${problem}`);
}

/** Says why the node could not run all the slots even without its other tasks. */
export function whyFull(node: NormalizedNode, slots: readonly ServiceSlot[]): string | undefined {
  const load = new NodeLoad(node, []);
  for (const slot of slots) {
    const task = { ...plannedTask(slot, node.id), ports: slot.service.spec.endpoint.ports };
    const port = task.ports.find((each) => load.holderOf(each) !== undefined);
    if (port !== undefined) return `two of them use host port ${port.publishedPort}: change one of the ports`;
    if (!load.hasRoomFor(task)) return "no node is large enough for all their reservations: lower those";
    load.put(task);
  }
  return undefined;
}

function whyApart(view: ReadTx, group: readonly ServiceSlot[], nodes: readonly NormalizedNode[]): string | undefined {
  const homes = homesOf(view, group);
  const stays = homes.find(({ nodeId }) => nodes.some(({ id }) => id === nodeId));
  const apart = homes.find(({ nodeId }) => nodeId !== stays?.nodeId);
  if (stays === undefined || apart === undefined) return undefined;
  return `volume ${stays.name} is on ${hostOf(view, stays)} and volume ${apart.name} is on ${hostOf(view, apart)}: first run "tsswarm volume move ${apart.name} ${nodeArgument(view, stays)}"`;
}
