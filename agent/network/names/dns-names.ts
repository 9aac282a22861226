// The names of a network, from the table: services, their tasks, containers, aliases, and back from addresses. Pure.

import type { EndpointEntry, ServiceEntry } from "../../../proto/gen/networks.ts";
import { EndpointSpec_Mode } from "../../../proto/gen/specs.ts";
import { isReached } from "../overlay/overlay-plan.ts";
import type { NetworkTable } from "../part.ts";

export interface NameRecord {
  /** Bare, of both families. Empty: the name exists and nothing serves it. */
  readonly addresses: readonly string[];
  /** A virtual address, which stays while tasks come and go. */
  readonly lasting: boolean;
}

export interface NetworkNames {
  /** By name in lower case. */
  readonly records: ReadonlyMap<string, NameRecord>;
  /** Name by bare address. */
  readonly reverse: ReadonlyMap<string, string>;
}

/** The names of every network of the table, by network id, as containers of a node find them. */
export function namesOf(whole: NetworkTable, nodeId: string): ReadonlyMap<string, NetworkNames> {
  const table = { ...whole, endpoints: reachedFrom(whole, nodeId) };
  const tasks = endpointsByService(table);
  const names = new Map<string, Collector>();
  for (const id of table.networks.keys()) names.set(id, new Collector());
  for (const service of table.services.values()) addService(names, { service, endpoints: tasks.get(service.id) ?? [] });
  const ofServices = new Map([...names].map(([id, { records }]) => [id, new Set(records.keys())]));
  for (const endpoint of table.endpoints.values()) {
    const slot = slotName(endpoint);
    for (const { networkId, address } of endpoint.addresses) {
      const collector = names.get(networkId);
      collector?.addTask(endpoint.name, bare(address));
      collector?.addReverse(bare(address), endpoint.name);
      for (const alias of endpoint.aliases) collector?.addTask(alias, bare(address));
      if (endpoint.serviceId !== "" && ofServices.get(networkId)?.has(slot.toLowerCase()) === false)
        collector?.add(slot, { addresses: endpoint.serving ? [bare(address)] : [], lasting: false });
    }
  }
  return names;
}

/** The endpoints with those of their addresses that containers of the node can reach. */
function reachedFrom(table: NetworkTable, nodeId: string): ReadonlyMap<string, EndpointEntry> {
  const isHere = (endpoint: EndpointEntry, networkId: string): boolean => {
    const network = table.networks.get(networkId);
    return network === undefined || isReached(network, { endpoint, nodeId });
  };
  const entries = [...table.endpoints].map(([id, endpoint]) => {
    const addresses = endpoint.addresses.filter(({ networkId }) => isHere(endpoint, networkId));
    return [id, addresses.length === endpoint.addresses.length ? endpoint : { ...endpoint, addresses }] as const;
  });
  return new Map(entries);
}

/** Of the networks in their order; "NAME.NETWORK" names one of a certain network. Undefined: there is no such name. */
export function findName(
  name: string,
  networks: readonly { readonly name: string; readonly names: NetworkNames | undefined }[],
): NameRecord | undefined {
  const wanted = name.toLowerCase().replace(/\.$/, "");
  for (const { name: networkName, names } of networks) {
    const suffix = `.${networkName.toLowerCase()}`;
    const found =
      names?.records.get(wanted) ??
      (wanted.endsWith(suffix) ? names?.records.get(wanted.slice(0, -suffix.length)) : undefined);
    if (found !== undefined) return found;
  }
  return undefined;
}

class Collector implements NetworkNames {
  readonly records = new Map<string, { addresses: string[]; lasting: boolean }>();
  readonly reverse = new Map<string, string>();

  addTask(name: string, address: string): void {
    this.#record(name).addresses.push(address);
  }

  /** The name exists, whatever is added to it. */
  add(name: string, record: NameRecord): void {
    const known = this.#record(name);
    known.addresses.push(...record.addresses);
    known.lasting ||= record.lasting;
  }

  addReverse(address: string, name: string): void {
    this.reverse.set(address, name);
  }

  #record(name: string): { addresses: string[]; lasting: boolean } {
    const key = name.toLowerCase();
    const known = this.records.get(key);
    if (known !== undefined) return known;
    const fresh = { addresses: [], lasting: false };
    this.records.set(key, fresh);
    return fresh;
  }
}

function addService(
  names: ReadonlyMap<string, Collector>,
  { service, endpoints }: { readonly service: ServiceEntry; readonly endpoints: readonly EndpointEntry[] },
): void {
  const ids = new Set([
    ...service.virtualAddresses.map(({ networkId }) => networkId),
    ...service.aliases.map(({ networkId }) => networkId),
    ...endpoints.flatMap(({ addresses }) => addresses.map(({ networkId }) => networkId)),
  ]);
  for (const id of ids) {
    const collector = names.get(id);
    if (collector === undefined) continue;
    const onNetwork = ({ networkId }: { readonly networkId: string }): boolean => networkId === id;
    const virtual = service.virtualAddresses.filter(onNetwork).map(({ address }) => bare(address));
    const serving = endpoints
      .filter((endpoint) => endpoint.serving)
      .flatMap(({ addresses }) => addresses.filter(onNetwork).map(({ address }) => bare(address)));
    const isVirtual = service.mode === EndpointSpec_Mode.VIP && virtual.length > 0;
    const record = { addresses: isVirtual ? virtual : serving, lasting: isVirtual };
    const aliases = service.aliases.filter(onNetwork).map(({ name }) => name);
    for (const name of new Set([service.name, ...aliases])) collector.add(name, record);
    collector.add(`tasks.${service.name}`, { addresses: serving, lasting: false });
    for (const address of virtual) collector.addReverse(address, service.name);
  }
}

/** "web.2", whichever task is in the slot: the task's name without its id. */
export function slotName({ name, taskId }: EndpointEntry): string {
  return name.endsWith(`.${taskId}`) ? name.slice(0, -taskId.length - 1) : name;
}

function endpointsByService(table: NetworkTable): ReadonlyMap<string, readonly EndpointEntry[]> {
  const found = new Map<string, EndpointEntry[]>();
  for (const endpoint of table.endpoints.values()) {
    const list = found.get(endpoint.serviceId);
    if (list === undefined) found.set(endpoint.serviceId, [endpoint]);
    else list.push(endpoint);
  }
  return found;
}

export function bare(address: string): string {
  return address.split("/", 1)[0] ?? address;
}
