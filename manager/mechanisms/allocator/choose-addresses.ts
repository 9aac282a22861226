// Chooses addresses for a task, service or node. It only reads: an address is taken when the object is written.

import { parseAddress, printAddress, printCidr } from "../../../proto/base/ip.ts";
import type { NetworkAttachment, Task } from "../../../proto/gen/objects.ts";
import type { VirtualAddress } from "../../../proto/gen/networks.ts";
import { EndpointSpec_Mode, type NetworkAttachmentConfig } from "../../../proto/gen/specs.ts";
import type { NormalizedNetwork, NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { clusterAttachments } from "../../../proto/model/task/networks.ts";
import { predecessorOf, sharedAddressNetworks } from "../placement/standby.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { AddressBook } from "./address-book.ts";
import type { AddressSet } from "./address-set.ts";

/** The addresses, or an error with the ID of what must change first: a full network or the address's current owner. */
export type Outcome<T> =
  | { readonly kind: "found"; readonly value: T }
  | { readonly kind: "waits"; readonly error: string; readonly waitsFor: string };

export interface Attachments {
  readonly networks: readonly NetworkAttachment[];
  /** Tasks on down nodes whose static addresses it takes over, with those attachments removed. */
  readonly without: readonly NormalizedTask[];
}

/** Attaches the task to the networks of its spec, and to the ingress network if its service has ingress ports. */
export function attachmentsFor(
  tx: ReadTx,
  book: AddressBook,
  wants: { readonly task: NormalizedTask; readonly ingress: NormalizedNetwork | undefined },
): Outcome<Attachments> {
  const { ingress, task } = wants;
  const networks: NetworkAttachment[] = [];
  const before = [...tx.tasks.bySlot(task)].sort((a, b) => b.generation - a.generation);
  const without = new Map<string, NormalizedTask>();
  const predecessor = task.desiredState === TaskState.READY ? predecessorOf(tx, task) : undefined;
  const held = predecessor === undefined ? [] : sharedAddressNetworks(task, predecessor);
  const attachments = [
    ...clusterAttachments(task.spec)
      .filter(({ target }) => !held.includes(target))
      .map(({ addresses, target }) => ({ networkId: target, asked: addresses })),
    ...(ingress === undefined ? [] : [{ networkId: ingress.id, asked: [] }]),
  ];
  for (const { asked, networkId } of attachments) {
    const network = tx.networks.get(networkId);
    if (network === undefined) return { kind: "waits", error: `network ${networkId} not found`, waitsFor: networkId };
    const addresses: string[] = [];
    for (const set of book.setsOf(networkId)) {
      const request = staticAddressOf(set, asked, task);
      const last = before.flatMap((each) => addressesOn(each, networkId));
      const lost = before.find((each) => isGivenUp(tx, each) && addressesOn(each, networkId).some(isAt(set, request)));
      if (lost !== undefined) without.set(lost.id, withoutAttachment(without.get(lost.id) ?? lost, networkId));
      const outcome =
        request === undefined
          ? chooseAddress(set, network, last)
          : claimAddress(tx, set, { address: request, network, task, besides: lost?.id });
      if (outcome.kind === "waits") return outcome;
      addresses.push(outcome.value);
    }
    networks.push({ networkId, addresses });
  }
  return { kind: "found", value: { networks, without: [...without.values()] } };
}

function addressesOn({ networks }: NormalizedTask, networkId: string): readonly string[] {
  return networks.flatMap((each) => (each.networkId === networkId ? each.addresses : []));
}

function withoutAttachment(task: NormalizedTask, networkId: string): NormalizedTask {
  return { ...task, networks: task.networks.filter((each) => each.networkId !== networkId) };
}

/** Matches the requested address in any notation. */
function isAt(set: AddressSet, request: string | undefined): (address: string) => boolean {
  const offset = request === undefined ? undefined : set.staticOffsetOf(request);
  return (address) => offset !== undefined && set.staticOffsetOf(address) === offset;
}

/** Whether the task should stop and its node is down. Its successor may then take the slot's static address. */
function isGivenUp(tx: ReadTx, task: NormalizedTask): boolean {
  return !wantsToRun(task.desiredState) && !isTerminal(task.status.state) && isOnDownNode(tx, task);
}

/** Returns one virtual IP per subnet of each network, keeping those that the service already has. */
export function virtualAddressesFor(
  tx: ReadTx,
  book: AddressBook,
  service: NormalizedService,
): Outcome<readonly VirtualAddress[]> {
  const found: VirtualAddress[] = [];
  const has = service.endpoint?.virtualAddresses ?? [];
  if (service.spec.endpoint.mode !== EndpointSpec_Mode.VIP) return { kind: "found", value: found };
  for (const { target } of clusterAttachments(service.spec.task)) {
    const network = tx.networks.get(target);
    if (network === undefined) return { kind: "waits", error: `network ${target} not found`, waitsFor: target };
    for (const set of book.setsOf(target)) {
      const kept = has.find(({ address, networkId }) => networkId === target && set.offsetOf(address) !== undefined);
      const offset = kept === undefined ? set.next() : undefined;
      if (kept !== undefined) found.push(kept);
      else if (offset === undefined) return exhausted(set, network);
      else found.push({ networkId: target, address: set.addressAt(offset) });
    }
  }
  return { kind: "found", value: found };
}

/** Returns the node's addresses on the ingress network, keeping those that it already has. */
export function nodeAddressesFor(
  book: AddressBook,
  ingress: NormalizedNetwork,
  has: readonly string[],
): Outcome<readonly string[]> {
  const found: string[] = [];
  for (const set of book.setsOf(ingress.id)) {
    const kept = has.find((address) => set.offsetOf(address) !== undefined);
    const offset = kept === undefined ? set.next() : undefined;
    if (kept !== undefined) found.push(kept);
    else if (offset === undefined) return exhausted(set, ingress);
    else found.push(set.addressAt(offset));
  }
  return { kind: "found", value: found };
}

/** Returns the slot's static address. Each address family is assigned to slots in order. */
function staticAddressOf(
  set: AddressSet,
  requested: NetworkAttachmentConfig["addresses"],
  { slot }: Task,
): string | undefined {
  return requested.filter((address) => parseAddress(address)?.bits === set.span.subnet.bits)[slot - 1];
}

function claimAddress(
  tx: ReadTx,
  set: AddressSet,
  request: {
    readonly address: string;
    readonly network: NormalizedNetwork;
    readonly task: NormalizedTask;
    /** The ID of a task from which the address may be taken over. */
    readonly besides: string | undefined;
  },
): Outcome<string> {
  const { address, besides, network, task } = request;
  const offset = set.staticOffsetOf(address);
  const waits = (why: string, waitsFor = network.id): Outcome<string> => ({
    kind: "waits",
    error: `address ${address} of slot ${task.slot} on network ${network.spec.name} ${why}`,
    waitsFor,
  });
  if (offset === undefined) return waits(`is not an assignable address of ${printCidr(set.span.subnet)}`);
  const owner = set.ownerOf(offset);
  if (owner !== undefined && owner !== besides) return waits(`is still in use by ${ownerName(tx, owner)}`, owner);
  const keeper = set.keptFor(offset);
  if (keeper !== undefined && keeper !== task.serviceId) return waits(`is reserved for ${ownerName(tx, keeper)}`);
  return { kind: "found", value: set.addressAt(offset) };
}

/** Prefers the most recent of the slot's previous addresses that is free, otherwise takes the next free one. */
export function chooseAddress(set: AddressSet, network: NormalizedNetwork, last: readonly string[]): Outcome<string> {
  for (const address of last) {
    const offset = set.offsetOf(address);
    if (offset === undefined || set.ownerOf(offset) !== undefined || set.keptFor(offset) !== undefined) continue;
    if (!set.planned.has(offset)) return { kind: "found", value: set.addressAt(offset) };
  }
  const offset = set.next();
  return offset === undefined ? exhausted(set, network) : { kind: "found", value: set.addressAt(offset) };
}

function exhausted(set: AddressSet, network: NormalizedNetwork): Outcome<never> {
  const { span, used } = set;
  const kept = span.total - used;
  const fix = network.spec.ingress
    ? "publish some ports with mode=host, which needs no address there"
    : "release addresses or use a network with a larger subnet";
  return {
    kind: "waits",
    error:
      `could not find an available IP on network ${network.spec.name}: the ${span.total} addresses of ` +
      `${printCidr(span.subnet)} (${printAddress(edge(set, span.first))} to ${printAddress(edge(set, span.last))}) are in use` +
      `${kept > 0 ? `, ${kept} of them reserved for slots` : ""}; ${fix}`,
    waitsFor: network.id,
  };
}

function edge({ span: { subnet } }: AddressSet, offset: number): { readonly bits: 32 | 128; readonly address: bigint } {
  return { bits: subnet.bits, address: subnet.address + BigInt(offset) };
}

export function ownerName(tx: ReadTx, id: string): string {
  const [container] = tx.attachments.get(id)?.names ?? [];
  if (container !== undefined) return `container ${container}`;
  const task = tx.tasks.get(id);
  if (task !== undefined) return `task ${taskName(task)} (${id})`;
  const service = tx.services.get(id);
  return service === undefined ? `node ${id}` : `service ${service.spec.name}`;
}
