// Maps each network address to a service, a task or a removed task, according to the network table. An update costs
// time proportional to the entries that changed. Pure.

import { familyOf, stripPrefixLength } from "../../../proto/base/ip.ts";
import type { EndpointEntry, NetworkEntry, ServiceEntry } from "../../../proto/gen/networks.ts";
import { namedAddressesOf } from "../../../proto/model/network/discovery.ts";
import { addressesOn, pairOf } from "../mesh/plan.ts";
import { isReachable, textsOf } from "../overlay/plan.ts";
import type { NetworkTable, TableChanges } from "../component.ts";
import { ChangeTracker } from "../table/change-tracker.ts";

export type AddressTarget =
  /** A virtual IP, with the sorted addresses of its serving tasks. */
  | { readonly kind: "service"; readonly backends: readonly string[] }
  | { readonly kind: "task" }
  /** The unassigned address of a removed task. Connections to it are reset. */
  | { readonly kind: "gone" };

/** The tasks of a service with discovery, and the virtual IP that its name resolves to. All are of one family. */
export interface CallerGroup {
  readonly virtual: string;
  readonly tasks: readonly string[];
  readonly isSingle: boolean;
}

/** Addresses whose target changed, by network ID. */
export type ChangedAddresses = ReadonlyMap<string, ReadonlySet<string>>;

/** How many addresses of removed tasks are remembered per network. The oldest are evicted first. */
const GONE_MAX = 1_000;
const TASK: AddressTarget = { kind: "task" };
const GONE: AddressTarget = { kind: "gone" };

interface TaskAddresses {
  readonly addresses: readonly string[];
  readonly serving: boolean;
  /** It gets connections while no task of its service is serving. */
  readonly isFallback: boolean;
}

interface NetworkIndex {
  readonly network: NetworkEntry;
  /** By service, then by task. */
  readonly attachments: Map<string, Map<string, TaskAddresses>>;
  readonly virtual: Map<string, Extract<AddressTarget, { readonly kind: "service" }>>;
  readonly virtualOf: Map<string, readonly string[]>;
  /** The number of tasks with each address. A replacement can appear before its predecessor is removed. */
  readonly living: Map<string, number>;
  readonly gone: Set<string>;
  /** The services with discovery, by ID. */
  readonly discovered: Map<string, ServiceEntry>;
  /** By virtual IP. */
  readonly callers: Map<string, CallerGroup>;
}

export class AddressDirectory {
  readonly #nodeId: string;
  readonly #networks = new Map<string, NetworkIndex>();
  readonly #seen = {
    networks: new ChangeTracker("networks"),
    services: new ChangeTracker("services"),
    endpoints: new ChangeTracker("endpoints"),
  };
  #changed = new Map<string, Set<string>>();

  /** `nodeId` is the local node. */
  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  meaningOf(networkId: string, address: string): AddressTarget | undefined {
    const known = this.#networks.get(networkId);
    const service = known?.virtual.get(address);
    if (service !== undefined) return service;
    if (known?.living.has(address) === true) return TASK;
    return known?.gone.has(address) === true ? GONE : undefined;
  }

  /** Returns the addresses of services and removed tasks. */
  addressesOn(networkId: string): readonly string[] {
    const known = this.#networks.get(networkId);
    return known === undefined ? [] : [...known.virtual.keys(), ...known.gone];
  }

  callersOn(networkId: string): readonly CallerGroup[] {
    return [...(this.#networks.get(networkId)?.callers.values() ?? [])];
  }

  follow(table: NetworkTable, changes: TableChanges): ChangedAddresses {
    const changed = (this.#changed = new Map<string, Set<string>>());
    const networks = this.#seen.networks.follow(table, changes);
    const endpoints = this.#seen.endpoints.follow(table, changes);
    const services = this.#seen.services.follow(table, changes);
    for (const { id, before, after } of networks) {
      if (after === undefined) this.#networks.delete(id);
      else if (before?.driver !== after.driver) this.#begin(after, table);
    }
    const touched = new Map<string, Set<string>>();
    for (const { before, after } of endpoints)
      for (const known of this.#networksOf([...(before?.addresses ?? []), ...(after?.addresses ?? [])])) {
        const serviceIds = touched.getOrInsert(known.network.id, new Set());
        for (const entry of [before, after]) if (entry !== undefined) serviceIds.add(entry.serviceId);
        this.#place(known, { before, after });
      }
    for (const { id, before, after } of services) {
      const attachments = [...(before?.virtualAddresses ?? []), ...(after?.virtualAddresses ?? [])];
      for (const known of this.#networksOf(attachments)) this.#name(known, { id, entry: after });
    }
    for (const [networkId, serviceIds] of touched) {
      const known = this.#networks.get(networkId);
      if (known !== undefined) for (const id of serviceIds) this.#updateBackends(known, id);
    }
    return changed;
  }

  /** Indexes a new network. Its entries may already be in the table because of their other networks. */
  #begin(network: NetworkEntry, table: NetworkTable): void {
    if (network.ingress) return;
    const known: NetworkIndex = {
      network,
      attachments: new Map(),
      virtual: new Map(),
      virtualOf: new Map(),
      living: new Map(),
      gone: this.#networks.get(network.id)?.gone ?? new Set(),
      discovered: new Map(),
      callers: new Map(),
    };
    this.#networks.set(network.id, known);
    for (const after of table.endpoints.values()) this.#place(known, { before: undefined, after });
    for (const entry of table.services.values()) this.#name(known, { id: entry.id, entry });
  }

  #networksOf(attachments: readonly { readonly networkId: string }[]): ReadonlySet<NetworkIndex> {
    return new Set(attachments.flatMap(({ networkId }) => this.#networks.get(networkId) ?? []));
  }

  /** Counts each task once, replacing its previous entry. */
  #place(
    known: NetworkIndex,
    { before, after }: { readonly before: EndpointEntry | undefined; readonly after: EndpointEntry | undefined },
  ): void {
    if (before !== undefined) {
      const tasks = known.attachments.get(before.serviceId);
      for (const address of tasks?.get(before.taskId)?.addresses ?? []) this.#leave(known, address);
      tasks?.delete(before.taskId);
      if (tasks?.size === 0) known.attachments.delete(before.serviceId);
    }
    if (after === undefined || !isReachable(known.network, { endpoint: after, nodeId: this.#nodeId })) return;
    const pair = pairOf(addressesOn(after, known.network));
    if (pair === undefined) return;
    const tasks = known.attachments.get(after.serviceId) ?? new Map<string, TaskAddresses>();
    if (tasks.has(after.taskId)) return;
    known.attachments.set(after.serviceId, tasks);
    const addresses = textsOf(pair);
    tasks.set(after.taskId, { addresses, serving: after.serving, isFallback: after.discovery?.started === true });
    for (const address of addresses) this.#arrive(known, address);
  }

  #arrive(known: NetworkIndex, address: string): void {
    const count = known.living.get(address) ?? 0;
    known.living.set(address, count + 1);
    known.gone.delete(address);
    if (count === 0) this.#note(known, address);
  }

  #leave(known: NetworkIndex, address: string): void {
    const count = (known.living.get(address) ?? 1) - 1;
    if (count > 0) {
      known.living.set(address, count);
      return;
    }
    known.living.delete(address);
    known.gone.add(address);
    this.#note(known, address);
    for (const oldest of known.gone) {
      if (known.gone.size <= GONE_MAX) break;
      known.gone.delete(oldest);
      this.#note(known, oldest);
    }
  }

  #name(known: NetworkIndex, { id, entry }: { readonly id: string; readonly entry: ServiceEntry | undefined }): void {
    const own = (entry?.virtualAddresses ?? []).filter(({ networkId }) => networkId === known.network.id);
    const pair = pairOf(own.map(({ address }) => stripPrefixLength(address)));
    const texts = pair === undefined ? [] : textsOf(pair);
    const before = known.virtualOf.get(id) ?? [];
    if (texts.join() !== before.join())
      for (const address of before) {
        known.virtual.delete(address);
        known.callers.delete(address);
        this.#note(known, address);
      }
    if (texts.length === 0) known.virtualOf.delete(id);
    else known.virtualOf.set(id, texts);
    if (texts.length === 0 || entry?.discovery === undefined) known.discovered.delete(id);
    else known.discovered.set(id, entry);
    this.#updateBackends(known, id);
  }

  #updateBackends(known: NetworkIndex, serviceId: string): void {
    const virtual = known.virtualOf.get(serviceId);
    if (virtual === undefined) return;
    const attachments = [...(known.attachments.get(serviceId)?.values() ?? [])];
    const isServed = attachments.some((each) => each.serving);
    const serving = attachments.flatMap((each) => ((isServed ? each.serving : each.isFallback) ? each.addresses : []));
    const service = known.discovered.get(serviceId);
    const named = service === undefined ? [] : namedAddressesOf(service, known.network.id);
    const all = attachments.flatMap(({ addresses }) => addresses);
    for (const address of virtual) {
      const tasks = all.filter((each) => familyOf(each) === familyOf(address));
      const group = { virtual: address, tasks, isSingle: service?.discovery?.single === true };
      this.#setCallers(known, address, named.includes(address) ? group : undefined);
      const backends = serving.filter((each) => each.includes(":") === address.includes(":")).sort();
      const before = known.virtual.get(address)?.backends;
      if (before?.join() === backends.join()) continue;
      known.virtual.set(address, { kind: "service", backends });
      this.#note(known, address);
    }
  }

  #setCallers(known: NetworkIndex, virtual: string, group: CallerGroup | undefined): void {
    const before = known.callers.get(virtual);
    if (before?.isSingle === group?.isSingle && before?.tasks.join() === group?.tasks.join()) return;
    if (group === undefined) known.callers.delete(virtual);
    else known.callers.set(virtual, group);
    this.#note(known, virtual);
  }

  #note({ network }: NetworkIndex, address: string): void {
    const addresses = this.#changed.getOrInsert(network.id, new Set());
    addresses.add(address);
  }
}
