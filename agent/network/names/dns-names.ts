// The names of a network, from the table: services, their tasks, host names, containers, aliases, and back from addresses. Pure.

import { containerIdOf } from "../../../proto/base/container-id.ts";
import type { EndpointEntry } from "../../../proto/gen/networks.ts";
import { isHostName } from "../../../proto/model/host-name.ts";
import { isReached } from "../overlay/overlay-plan.ts";
import type { NetworkTable } from "../part.ts";
import { NetworkNames } from "./network-names.ts";
import { addService } from "./service-names.ts";

/** The names of every network of the table, by network id, as containers of a node find them. */
export function namesOf(whole: NetworkTable, nodeId: string): ReadonlyMap<string, NetworkNames> {
  const table = { ...whole, endpoints: reachedFrom(whole, nodeId) };
  const [tasks, everywhere] = [endpointsByService(table), endpointsByService(whole)];
  const names = new Map<string, NetworkNames>();
  for (const id of table.networks.keys()) names.set(id, new NetworkNames());
  for (const service of table.services.values())
    addService(names, {
      service,
      endpoints: tasks.get(service.id) ?? [],
      everywhere: everywhere.get(service.id) ?? [],
    });
  for (const endpoint of table.endpoints.values()) addEndpoint(names, endpoint);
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

function addEndpoint(names: ReadonlyMap<string, NetworkNames>, endpoint: EndpointEntry): void {
  const { hostname, serviceId, serving, starting } = endpoint;
  const served = serving ? "most" : starting ? "starting" : "none";
  const fixed = fixedNames(endpoint);
  for (const place of endpoint.addresses) {
    const collector = names.get(place.networkId);
    if (collector === undefined) continue;
    const address = bare(place.address);
    collector.addReverse(address, endpoint.name);
    for (const name of fixed)
      collector.add(serviceId === "" ? "container" : "task", name, { addresses: [address], lasting: false });
    if (serviceId === "") continue;
    collector.add("task", slotName(endpoint), { addresses: serving ? [address] : [], lasting: false, served });
    // An older manager sends templates as they are written.
    if (isHostName(hostname)) collector.addHost("host", hostname, { address, served });
  }
}

/** The names that mean the endpoint in any state: a task's name and short container ID, or a container's name and aliases. */
export function fixedNames({ aliases, name, serviceId, taskId }: EndpointEntry): readonly string[] {
  return serviceId === "" ? [name, ...aliases] : [name, containerIdOf(taskId).slice(0, 12)];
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
