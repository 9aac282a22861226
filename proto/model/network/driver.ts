// Network drivers and their options, with Docker's names.

import type { Network } from "../../gen/objects.ts";

export const OVERLAY_DRIVER = "overlay";
/** Connects containers on the same node only. */
export const BRIDGE_DRIVER = "bridge";
/** Gives containers their own addresses on the network of a host interface. */
export const MACVLAN_DRIVER = "macvlan";
export const MTU_OPTION = "com.docker.network.driver.mtu";
/** The host interface of a macvlan network. */
export const PARENT_OPTION = "parent";
/** How an overlay network carries packets between nodes. */
export const DATAPATH_OPTION = "tsswarm.datapath";
/** Encapsulated (the default), or routed without encapsulation. */
export const DATAPATHS = ["vxlan", "direct"] as const;
/** Encrypts an overlay network's traffic between nodes. */
export const ENCRYPTED_OPTION = "encrypted";
/** The host's network namespace. */
export const HOST_DRIVER = "host";
/** No networking. */
export const NULL_DRIVER = "null";

/** Reserved names of built-in networks. */
export const PREDEFINED_NETWORKS: readonly string[] = ["bridge", "host", "none", "ingress"];

/** Per standalone container and network. */
export const ALIASES_MAX = 256;

/** Whether the name is a valid alias for a standalone container. */
export function isValidAlias(name: string): boolean {
  return /^\P{Cc}{1,255}$/u.test(name);
}

/** Whether an overlay network routes packets without encapsulation. */
export function isDirect(of: { readonly driver: string; readonly options: Readonly<Record<string, string>> }): boolean {
  return of.driver === OVERLAY_DRIVER && of.options[DATAPATH_OPTION] === "direct";
}

/** Bytes that VXLAN adds to each packet, which depends on the data path's address family. */
export function vxlanOverhead(dataPathAddr: string): number {
  return dataPathAddr.includes(":") ? 70 : 50;
}

/** A "swarm" network spans all nodes. A "local" one exists separately on each node. */
export function networkScope({ spec }: Pick<Network, "spec">): "swarm" | "local" {
  return spec?.driver === HOST_DRIVER || spec?.driver === NULL_DRIVER ? "local" : "swarm";
}
