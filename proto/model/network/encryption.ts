// Which networks are encrypted, and what that needs from a node. Their VXLAN packets use a WireGuard tunnel.

import type { NodeDescription } from "../../gen/objects.ts";
import type { ClusterSpec, NetworkSpec } from "../../gen/specs.ts";
import { type TunnelSupport, TunnelSupport_Implementation } from "../../gen/tunnel.ts";
import { DEFAULTS } from "../defaults.ts";
import { ENCRYPTED_OPTION, OVERLAY_DRIVER } from "./driver.ts";

type Driven = Pick<NetworkSpec, "driver" | "options">;
type Settings = Pick<ClusterSpec, "encryptDataPath" | "tunnelPort">;

/** Docker encrypts whatever the option's value is. */
export function hasEncryptedOption({ options }: Pick<NetworkSpec, "options">): boolean {
  return Object.hasOwn(options, ENCRYPTED_OPTION);
}

/** Whether the network is encrypted, by its own option or by the cluster's setting. */
export function isEncrypted(network: Driven | undefined, cluster: Settings | undefined): boolean {
  return network?.driver === OVERLAY_DRIVER && (cluster?.encryptDataPath === true || hasEncryptedOption(network));
}

export function tunnelPortOf(cluster: Settings | undefined): number {
  return cluster?.tunnelPort ?? DEFAULTS.tunnelPort;
}

/** Returns the settings to store. An absent one keeps its value, and the default port is stored as absent. */
export function storedEncryption(requested: Settings, before: Settings = {}): Settings {
  const port = requested.tunnelPort ?? before.tunnelPort;
  return {
    encryptDataPath: requested.encryptDataPath ?? before.encryptDataPath,
    tunnelPort: port === DEFAULTS.tunnelPort ? undefined : port,
  };
}

/** Bytes that WireGuard adds to each packet, which depends on the address family outside the tunnel. */
export function tunnelOverhead(dataPathAddr: string): number {
  return dataPathAddr.includes(":") ? 80 : 60;
}

export function implementationName(support: TunnelSupport | undefined): string {
  if (support?.implementation === TunnelSupport_Implementation.KERNEL) return "kernel";
  return support?.implementation === TunnelSupport_Implementation.WIREGUARD_GO ? "wireguard-go" : "none";
}

export function hasWireGuard(description: Pick<NodeDescription, "tunnel"> | undefined): boolean {
  const { implementation = TunnelSupport_Implementation.NONE, publicKey = "" } = description?.tunnel ?? {};
  return implementation !== TunnelSupport_Implementation.NONE && publicKey !== "";
}
