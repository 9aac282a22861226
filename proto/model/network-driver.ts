// The kinds of networks, by Docker's names.

import type { Network } from "../gen/objects.ts";

export const OVERLAY_DRIVER = "overlay";
/** Containers of one node reach each other, and no other node's. */
export const BRIDGE_DRIVER = "bridge";
/** Containers are in the network that a device of their node is in, with addresses of their own there. */
export const MACVLAN_DRIVER = "macvlan";
export const MTU_OPTION = "com.docker.network.driver.mtu";
/** Of a macvlan network: the name of that device. */
export const PARENT_OPTION = "parent";
/** Of an overlay network: how its packets go from node to node. */
export const DATAPATH_OPTION = "tsswarm.datapath";
/** Encapsulated, which is what there is without the option; or as they are, along routes. */
export const DATAPATHS = ["vxlan", "direct"] as const;
/** The node's own network. */
export const HOST_DRIVER = "host";
/** No network at all. */
export const NULL_DRIVER = "null";

/** Names that stand for what is there already. */
export const PREDEFINED_NETWORKS: readonly string[] = ["bridge", "host", "none", "ingress"];

/** Of a container that is no task, on one network. */
export const ALIASES_MAX = 256;

/** Whether such a container can be called so. */
export function isAlias(name: string): boolean {
  return /^\P{Cc}{1,255}$/u.test(name);
}

/** Whether packets of an overlay network go from node to node without encapsulation. */
export function isDirect(of: { readonly driver: string; readonly options: Readonly<Record<string, string>> }): boolean {
  return of.driver === OVERLAY_DRIVER && of.options[DATAPATH_OPTION] === "direct";
}

/** Bytes that VXLAN adds to a packet between nodes whose data path has this address. */
export function vxlanOverhead(dataPathAddr: string): number {
  return dataPathAddr.includes(":") ? 70 : 50;
}

/** "swarm": the same network on every node; "local": each node has its own. */
export function networkScope({ spec }: Pick<Network, "spec">): "swarm" | "local" {
  return spec?.driver === HOST_DRIVER || spec?.driver === NULL_DRIVER ? "local" : "swarm";
}
