// Derives from a task's networks which namespace it uses, whether it needs the default bridge, and its named addresses.

import type { NetworkEntry } from "../../proto/gen/networks.ts";
import { type PortConfig, PortConfig_PublishMode } from "../../proto/gen/specs.ts";
import { HOST_DRIVER, NULL_DRIVER } from "../../proto/model/network/driver.ts";
import { type NetworkSandbox, isInternalOnly } from "./component.ts";
import { isMacvlan } from "./device/macvlan.ts";
import type { NetworkRequest, Reservation, TaskNetworkState } from "./request.ts";

/** The table's networks by ID. They must include those of the request. */
type Known = ReadonlyMap<string, NetworkEntry>;

export function namespaceOf(request: NetworkRequest, known: Known): TaskNetworkState["namespace"] {
  if (request.isSidecar === true) return "none";
  const drivers = entriesOf(request, known).map(({ driver }) => driver);
  if (drivers.includes(HOST_DRIVER)) return "host";
  return drivers.includes(NULL_DRIVER) ? "none" : "own";
}

/** Whether the container needs the default bridge, for host ports or as its only external access. */
export function isBridged(request: NetworkRequest, known: Known): boolean {
  const networks = entriesOf(request, known);
  const hasOwnGateway = networks.some((network) => isMacvlan(network) && !network.internal);
  return !isInternalOnly(networks) && (!hasOwnGateway || request.ports.some(isHostPort));
}

/** Whether the task may be a VPN server or another router that was written for Compose's bridge networks. */
export function isForwarder({ hasDiscovery, managesNetwork }: NetworkRequest): boolean {
  return hasDiscovery === true && managesNetwork === true;
}

/** What the network components must do to make the task's routing look as it does under Compose. */
export function composeRoutingOf(
  request: NetworkRequest,
  known: Known,
): Pick<NetworkSandbox, "isForwarder" | "listsRouteOnEth0"> {
  if (isForwarder(request)) return { isForwarder: true };
  // A physical network has a real router.
  const isRouterless = isBridged(request, known) && !entriesOf(request, known).some(isMacvlan);
  return request.hasDiscovery === true && request.networks.length > 0 && isRouterless ? { listsRouteOnEth0: true } : {};
}

/** `bridged` holds the container's addresses on the default bridge. */
export function addressesOf(
  { isRouted = false, networks }: NetworkRequest,
  known: Known,
  bridged: readonly string[],
): Pick<Reservation, "addresses" | "namedAddresses" | "hasNames"> {
  const addresses = [...bridged, ...networks.flatMap((each) => each.addresses)];
  const named = networks.filter(({ networkId }) => known.get(networkId)?.ingress === false);
  const hasNames = named.length > 0;
  // Applications advertise the address of their hostname, and on another node the bridge address belongs to a
  // different container. So it is used only if there is no other network, and then IPv4 only, as on Docker's default
  // bridge.
  const own = hasNames ? named.flatMap((each) => each.addresses) : bridged.slice(0, 1);
  // Routers use IPv4, and a program that listens on its hostname would prefer IPv6.
  const namedAddresses = isRouted ? own.filter((address) => !address.includes(":")) : own;
  return { addresses, namedAddresses, hasNames };
}

function isHostPort(port: PortConfig): boolean {
  return port.publishMode === PortConfig_PublishMode.HOST;
}

function entriesOf({ networks }: NetworkRequest, known: Known): readonly NetworkEntry[] {
  return networks.flatMap(({ networkId }) => known.get(networkId) ?? []);
}
