// Builds a service's DNS names on each of its networks: its name and aliases, their `tasks.` forms, and how well each
// is served. During an update, the tasks of a service can differ in their networks and aliases. Pure.

import { stripPrefixLength } from "../../../proto/base/ip.ts";
import type { EndpointEntry, NetworkAlias, ServiceEntry } from "../../../proto/gen/networks.ts";
import { EndpointSpec_Mode } from "../../../proto/gen/specs.ts";
import { namedAddressesOf } from "../../../proto/model/network/discovery.ts";
import type { Choosers, NetworkNames, Served } from "./network-names.ts";

export interface ServiceTasks {
  readonly service: ServiceEntry;
  /** Its endpoints, with only the addresses that this node can reach. */
  readonly endpoints: readonly EndpointEntry[];
  /** The same, with all their addresses. */
  readonly everywhere: readonly EndpointEntry[];
  readonly choosersOf: (alias: NetworkAlias) => Choosers;
}

export function addService(names: ReadonlyMap<string, NetworkNames>, tasks: ServiceTasks): void {
  const { service, endpoints } = tasks;
  const ids = new Set([
    ...service.virtualAddresses.map(({ networkId }) => networkId),
    ...service.aliases.map(({ networkId }) => networkId),
    ...endpoints.flatMap(({ addresses }) => addresses.map(({ networkId }) => networkId)),
  ]);
  for (const id of ids) {
    const collector = names.get(id);
    if (collector !== undefined) addOnNetwork(collector, id, tasks);
  }
}

function addOnNetwork(collector: NetworkNames, id: string, tasks: ServiceTasks): void {
  const { service, endpoints, everywhere } = tasks;
  const onNetwork = ({ networkId }: { readonly networkId: string }): boolean => networkId === id;
  const addressesOf = ({ addresses }: EndpointEntry): readonly string[] =>
    addresses.filter(onNetwork).map(({ address }) => stripPrefixLength(address));
  const namesOf = ({ aliases }: Pick<ServiceEntry, "aliases">): readonly string[] =>
    [service, ...aliases.filter(onNetwork)].map(({ name }) => name.toLowerCase());
  const virtual = service.virtualAddresses.filter(onNetwork).map(({ address }) => stripPrefixLength(address));
  const isVirtual = service.mode === EndpointSpec_Mode.VIP && virtual.length > 0;
  const isLeaving = service.leavingNetworkIds.includes(id);
  // Clients on both networks switch once half of the tasks have moved, well before the last task here stops.
  const all = everywhere.filter(({ serving }) => serving);
  const lead = 2 * all.filter(({ addresses }) => addresses.some(onNetwork)).length - all.length;
  const share: Served = lead > 0 || (lead === 0 && !isLeaving) ? "most" : "few";
  for (const name of new Set(namesOf(service))) {
    const named = endpoints.filter(({ routes }) => routes === undefined || namesOf(routes).includes(name));
    const serving = named.filter((endpoint) => endpoint.serving).flatMap(addressesOf);
    const early = serving.length > 0 ? [] : named.filter(({ discovery }) => discovery?.started === true);
    const served = serving.length > 0 ? share : early.length > 0 ? "starting" : "none";
    // A routed program may look for its peers before it listens.
    const unready = new Set([...early, ...named.filter(({ awaitsPorts }) => awaitsPorts === true)]);
    const started = [...serving, ...[...unready].flatMap(addressesOf)];
    const addresses = isVirtual ? namedAddressesOf(service, id) : serving.length > 0 ? serving : started;
    // A program cannot listen on a virtual IP, and a health check must not be answered by another task.
    const selves = {
      addresses: named.filter(({ discovery }) => discovery !== undefined).flatMap(addressesOf),
      peers: isVirtual ? [] : addresses,
    };
    // A service's own name has its stack's prefix, and is unique in the cluster.
    const choosers = name === service.name.toLowerCase() ? [] : tasks.choosersOf({ name, networkId: id });
    collector.add("service", name, { addresses, lasting: isVirtual && !isLeaving, served, selves, choosers });
    collector.add("service", `tasks.${name}`, { addresses: started, lasting: false, served, choosers });
    // Without a virtual IP, tasks whose hostname is the service name must find each other before any of them is
    // healthy.
    for (const endpoint of addresses.length === 0 ? endpoints : [])
      if (endpoint.starting && endpoint.hostname.toLowerCase() === name)
        for (const address of addressesOf(endpoint))
          collector.addHost("service", name, { address, served: "starting", choosers });
  }
  for (const address of virtual) collector.addReverse(address, service.name);
}
