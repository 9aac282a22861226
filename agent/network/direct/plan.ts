// Computes this node's routes for direct (unencapsulated) networks from the network table. Remote containers are routed
// via their node's address, and unassigned addresses are unreachable. Pure.

import { isInRange, toIpRange } from "../../../proto/base/ip.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { isDirect } from "../../../proto/model/network/driver.ts";
import { subnetOf } from "../mesh/static-config.ts";
import { addressesOn, pairOf } from "../mesh/plan.ts";
import type { NetworkTable } from "../component.ts";

/** The interface that has the node's data path address. */
export interface Uplink {
  readonly index: number;
  /** In CIDR notation. */
  readonly address: string;
  /** In bytes. */
  readonly mtu: number;
}

export interface DirectPlan {
  /** The next hop by destination (CIDR). Undefined means unreachable. */
  readonly routes: ReadonlyMap<string, string | undefined>;
  /** Addresses of this node's containers, according to the table. */
  readonly own: ReadonlySet<string>;
  /** Names of nodes that are only reachable through a router, and therefore get no routes. */
  readonly beyond: readonly string[];
}

/** `used` holds network IDs. */
export function planDirect(
  table: NetworkTable,
  { used, nodeId, uplink }: { readonly used: ReadonlySet<string>; readonly nodeId: string; readonly uplink: Uplink },
): DirectPlan {
  const networks = [...used].flatMap((id) => table.networks.get(id) ?? []);
  const routes = new Map<string, string | undefined>();
  const own = new Set<string>();
  const beyond = new Set<string>();
  for (const network of networks) {
    const subnets = pairOf(network.subnets);
    if (subnets !== undefined) routes.set(subnetOf(subnets.v4), undefined);
    for (const endpoint of table.endpoints.values()) {
      const address = pairOf(addressesOn(endpoint, network))?.v4;
      if (address === undefined) continue;
      const node = table.nodes.get(endpoint.nodeId);
      if (endpoint.nodeId === nodeId) own.add(address);
      else if (node !== undefined && isNeighbour(uplink, node.dataPathAddr))
        routes.set(`${address}/32`, node.dataPathAddr);
      else if (node !== undefined) beyond.add(node.hostname === "" ? node.id : node.hostname);
    }
  }
  return { routes, own, beyond: [...beyond].sort() };
}

/** Returns the IDs of the direct networks that this node's tasks are attached to, according to the table. */
export function directsOf(table: NetworkTable, nodeId: string): ReadonlySet<string> {
  const direct = new Set([...table.networks.values()].filter((each) => isDirectEntry(each)).map(({ id }) => id));
  if (direct.size === 0) return direct;
  const ids = [...table.endpoints.values()]
    .filter((endpoint) => endpoint.nodeId === nodeId)
    .flatMap(({ addresses }) => addresses.map(({ networkId }) => networkId));
  return new Set(ids.filter((id) => direct.has(id)));
}

export function isDirectEntry(network: NetworkEntry): boolean {
  return isDirect(network) && !network.ingress;
}

function isNeighbour(uplink: Uplink, address: string): boolean {
  return !address.includes(":") && isInRange(address, toIpRange(uplink.address));
}
