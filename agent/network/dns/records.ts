// Builds each network's DNS records from the network table: services, tasks, hostnames, containers, aliases and reverse
// lookups. Pure.

import { containerIdOf } from "../../../proto/base/container-id.ts";
import { familyOf, stripPrefixLength } from "../../../proto/base/ip.ts";
import type { EndpointEntry, NetworkAlias, ServiceEntry } from "../../../proto/gen/networks.ts";
import { namedAddressesOf } from "../../../proto/model/network/discovery.ts";
import { isHostName } from "../../../proto/model/task/host-name.ts";
import { isReachable } from "../overlay/plan.ts";
import type { NetworkTable } from "../component.ts";
import { type Choosers, NetworkNames } from "./network-names.ts";
import { addService } from "./service-names.ts";

/** Returns each network's names as seen from this node, by network ID. If the table is a selection, `services` has all. */
export function namesOf(
  whole: NetworkTable,
  nodeId: string,
  services: NetworkTable["services"] = whole.services,
): ReadonlyMap<string, NetworkNames> {
  const table = { ...whole, endpoints: reachedFrom(whole, nodeId) };
  const [tasks, everywhere] = [endpointsByService(table), endpointsByService(whole)];
  const names = new Map<string, NetworkNames>();
  for (const id of table.networks.keys()) names.set(id, new NetworkNames());
  for (const service of table.services.values())
    addService(names, {
      service,
      endpoints: tasks.get(service.id) ?? [],
      everywhere: everywhere.get(service.id) ?? [],
      choosersOf: choosersFor(table, service),
    });
  for (const endpoint of table.endpoints.values()) {
    const service = services.get(endpoint.serviceId);
    addEndpoint(names, endpoint, { service, choosersOf: choosersFor(table, service) });
  }
  return names;
}

/**
 * A deployer chooses names freely only on their own networks. The tasks of a removed service keep their host names
 * while they stop, and may be any of those deployers'.
 */
function choosersFor({ networks }: NetworkTable, service: ServiceEntry | undefined): (alias: NetworkAlias) => Choosers {
  return ({ name, networkId }) => {
    const { deployers, sharedNames } = networks.get(networkId) ?? {};
    if (deployers === undefined || sharedNames?.names.includes(name.toLowerCase()) === true) return [];
    return deployers.ids.filter((id) => service === undefined || service.deployers?.ids.includes(id) === true);
  };
}

/** Returns the endpoints with only the addresses that this node's containers can reach. */
function reachedFrom(table: NetworkTable, nodeId: string): ReadonlyMap<string, EndpointEntry> {
  const isHere = (endpoint: EndpointEntry, networkId: string): boolean => {
    const network = table.networks.get(networkId);
    return network === undefined || isReachable(network, { endpoint, nodeId });
  };
  const entries = [...table.endpoints].map(([id, endpoint]) => {
    const addresses = endpoint.addresses.filter(({ networkId }) => isHere(endpoint, networkId));
    return [id, addresses.length === endpoint.addresses.length ? endpoint : { ...endpoint, addresses }] as const;
  });
  return new Map(entries);
}

function addEndpoint(
  names: ReadonlyMap<string, NetworkNames>,
  endpoint: EndpointEntry,
  {
    service,
    choosersOf,
  }: { readonly service?: ServiceEntry | undefined; readonly choosersOf: (alias: NetworkAlias) => Choosers },
): void {
  const { hostname, serviceId, serving, starting } = endpoint;
  const served = serving ? "most" : starting ? "starting" : "none";
  const isStarted = serving || endpoint.awaitsPorts === true;
  const fixed = fixedNames(endpoint);
  for (const attachment of endpoint.addresses) {
    const collector = names.get(attachment.networkId);
    if (collector === undefined) continue;
    const address = stripPrefixLength(attachment.address);
    collector.addReverse(address, endpoint.name);
    for (const name of fixed)
      collector.add(serviceId === "" ? "container" : "task", name, { addresses: [address], lasting: false });
    if (serviceId === "") continue;
    collector.add("task", slotName(endpoint), { addresses: isStarted ? [address] : [], lasting: false, served });
    const { networkId } = attachment;
    const plain = isHostName(hostname) ? [{ name: hostname, networkId }] : [];
    // The connections of a single replica come from its service's address, so all of its names must give that one.
    const named = service?.discovery?.single === true ? namedAddressesOf(service, networkId) : [];
    const serviceAddress = named.find((each) => familyOf(each) === familyOf(address));
    for (const host of [...plain, ...(endpoint.discovery?.hostnames ?? [])])
      if (host.networkId === networkId)
        collector.addHost("host", host.name, { address, serviceAddress, served, choosers: choosersOf(host) });
  }
}

/**
 * The names that resolve to the endpoint in any state: a task's name and short container ID, or a container's name and
 * aliases.
 */
export function fixedNames({ aliases, name, serviceId, taskId }: EndpointEntry): readonly string[] {
  return serviceId === "" ? [name, ...aliases] : [name, containerIdOf(taskId).slice(0, 12)];
}

/** Returns the task's name without its ID, such as "web.2". */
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
