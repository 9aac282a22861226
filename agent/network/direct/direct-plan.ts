// What networks without encapsulation come to on this node, worked out from the leader's table: routes to the containers of other nodes by the
// addresses of those nodes, and nothing for addresses that nobody has. Pure; knows nothing of the kernel.

import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { isDirect } from "../../../proto/model/network-driver.ts";
import { subnetOf } from "../mesh/mesh-constants.ts";
import { addressesOn, pairOf } from "../mesh/mesh-plan.ts";
import type { NetworkTable } from "../part.ts";

/** Where this node's packets leave it: the address that others send to, with the bits of its network. */
export interface Uplink {
  readonly index: number;
  /** CIDR form. */
  readonly address: string;
  /** Bytes. */
  readonly mtu: number;
}

export interface DirectPlan {
  /** By destination in CIDR form: the node that it is reached by; undefined: nobody there. */
  readonly routes: ReadonlyMap<string, string | undefined>;
  /** Addresses of this node's containers, as the table says. */
  readonly own: ReadonlySet<string>;
  /** Names of nodes that packets would have to pass a router to, and which get none for that. */
  readonly beyond: readonly string[];
}

/** `used`: ids of the networks. */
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

/** Ids of the networks without encapsulation that tasks of this node are on, as the table says. */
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
  const [, prefix = "32"] = uplink.address.split("/");
  return !address.includes(":") && address !== "" && subnetOf(`${address}/${prefix}`) === subnetOf(uplink.address);
}
