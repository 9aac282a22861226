// Indexes network table entries by name and address. Each answer is computed on demand from the few matching entries,
// instead of recomputing all names after every change. Pure.

import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import { stripPrefixLength } from "../../../proto/base/ip.ts";
import type { EndpointEntry, ServiceEntry } from "../../../proto/gen/networks.ts";
import { fixedNames, namesOf, slotName } from "./records.ts";
import { type NameKind, type NameRecord, type NetworkNames, findName } from "./network-names.ts";
import type { NetworkTable, TableChanges } from "../component.ts";
import { ChangeTracker } from "../table/change-tracker.ts";

/** The limit on cached lookups. Every change clears the cache. */
const ANSWERS_MAX = 10_000;

interface NamedNetwork {
  readonly id: string;
  readonly name: string;
}

export class NameIndex {
  readonly #nodeId: string;
  readonly #seen = { services: new ChangeTracker("services"), endpoints: new ChangeTracker("endpoints") };
  /** IDs by lower-case name or by address. */
  readonly #services = new Groups();
  readonly #tasks = new Groups();
  readonly #tasksOf = new Groups();
  readonly #answers = new BoundedMap<string, ReadonlyMap<string, NetworkNames>>(ANSWERS_MAX);
  #table: NetworkTable | undefined;

  /** `nodeId` is the local node. */
  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  get hasTable(): boolean {
    return this.#table !== undefined;
  }

  follow(table: NetworkTable, changes: TableChanges): void {
    this.#table = table;
    const services = this.#seen.services.follow(table, changes);
    const endpoints = this.#seen.endpoints.follow(table, changes);
    for (const { id, before, after } of services) this.#services.move(id, keysOfService(before), keysOfService(after));
    for (const { id, before, after } of endpoints) {
      this.#tasks.move(id, keysOfTask(before), keysOfTask(after));
      this.#tasksOf.move(id, before && [before.serviceId], after && [after.serviceId]);
    }
    if (services.length + endpoints.length + changes.networks.size > 0) this.#answers.clear();
  }

  /**
   * Searches the networks in order. "NAME.NETWORK" selects one network. `own` holds the querying container's addresses.
   */
  find(
    name: string,
    networks: readonly NamedNetwork[],
    own: readonly string[] = [],
    { kinds, taskId = "" }: { readonly kinds?: readonly NameKind[]; readonly taskId?: string } = {},
  ): NameRecord | undefined {
    const wanted = name.toLowerCase().replace(/\.$/, "");
    const spellings = networks.flatMap((network) => {
      const suffix = `.${network.name.toLowerCase()}`;
      return wanted.endsWith(suffix) ? [wanted.slice(0, -suffix.length)] : [];
    });
    const names = this.#namesAt([wanted, ...spellings]);
    const service = this.#table?.services.get(this.#table.endpoints.get(taskId)?.serviceId ?? "");
    return findName(
      wanted,
      networks.map((network) => ({ name: network.name, names: names.get(network.id) })),
      { addresses: own, deployers: service?.deployers?.ids },
      kinds,
    );
  }

  /** Returns the name that one of the task's links stands for, or else `name` itself. */
  linkTarget(name: string, { taskId }: Pick<EndpointEntry, "taskId">): string {
    const links = this.#table?.endpoints.get(taskId)?.discovery?.links ?? {};
    const alias = name.toLowerCase().replace(/\.$/, "");
    return (Object.hasOwn(links, alias) ? links[alias] : undefined) ?? name;
  }

  /** Returns the name for an address, qualified with its network's name. */
  reverse(address: string, networks: readonly NamedNetwork[]): string | undefined {
    const names = this.#namesAt([address]);
    for (const { id, name } of networks) {
      const found = names.get(id)?.reverse.get(address);
      if (found !== undefined) return `${found}.${name}`;
    }
    return undefined;
  }

  /** Returns all names of the entries that match these names or addresses. */
  #namesAt(keys: readonly string[]): ReadonlyMap<string, NetworkNames> {
    const question = JSON.stringify(keys);
    const cached = this.#answers.get(question);
    if (cached !== undefined || this.#table === undefined) return cached ?? new Map();
    const { endpoints, services } = this.#table;
    const serviceIds = new Set(keys.flatMap((key) => this.#services.at(key)));
    const taskIds = new Set([
      ...[...serviceIds].flatMap((id) => this.#tasksOf.at(id)),
      ...keys.flatMap((key) => this.#tasks.at(key)),
    ]);
    const names = namesOf(
      { ...this.#table, services: chosen(services, serviceIds), endpoints: chosen(endpoints, taskIds) },
      this.#nodeId,
      services,
    );
    this.#answers.set(question, names);
    return names;
  }
}

/** A multimap from keys to IDs. */
class Groups {
  readonly #ids = new Map<string, Set<string>>();

  at(key: string): readonly string[] {
    return [...(this.#ids.get(key) ?? [])];
  }

  move(id: string, from: readonly string[] | undefined, to: readonly string[] | undefined): void {
    for (const key of from ?? []) {
      const group = this.#ids.get(key);
      if (group?.delete(id) === true && group.size === 0) this.#ids.delete(key);
    }
    for (const key of to ?? []) this.#ids.set(key, (this.#ids.get(key) ?? new Set()).add(id));
  }
}

function keysOfService(service: ServiceEntry | undefined): readonly string[] | undefined {
  if (service === undefined) return undefined;
  const names = [service, ...service.aliases].flatMap(({ name }) => [name, `tasks.${name}`]);
  return [
    ...names.map((name) => name.toLowerCase()),
    ...service.virtualAddresses.map(({ address }) => stripPrefixLength(address)),
  ];
}

function keysOfTask(endpoint: EndpointEntry | undefined): readonly string[] | undefined {
  if (endpoint === undefined) return undefined;
  const hostnames = endpoint.discovery?.hostnames.map(({ name }) => name) ?? [endpoint.hostname];
  const names = [...fixedNames(endpoint), slotName(endpoint), ...hostnames].filter((name) => name !== "");
  return [
    ...names.map((name) => name.toLowerCase()),
    ...endpoint.addresses.map(({ address }) => stripPrefixLength(address)),
  ];
}

function chosen<T>(all: ReadonlyMap<string, T>, ids: ReadonlySet<string>): ReadonlyMap<string, T> {
  return new Map(
    [...ids].flatMap((id) => {
      const entry = all.get(id);
      return entry === undefined ? [] : [[id, entry] as const];
    }),
  );
}
