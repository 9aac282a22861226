// Rewrites a project's networking for a cluster. Bridge networks become overlays, and the services' names and ports keep
// the meaning that they have on one host.

import { asWarning } from "../../../../proto/base/warning.ts";
import { BRIDGE_DRIVER, OVERLAY_DRIVER } from "../../../../proto/model/network/driver.ts";
import { GATEWAY_MODE_OPTION, effectiveOptions, missingProtection } from "../../../../proto/model/network/options.ts";
import { COMPOSE_PROJECT_LABEL } from "../../../../proto/model/service/stack.ts";
import { type Named, locationOf, mapNamed, own } from "../location.ts";
import type { StackScope } from "../stack/scope.ts";
import type { Model, Network, Service } from "../types.ts";
import { withNames } from "./names.ts";
import { HOST_BINDING_OPTION, withPorts } from "./ports.ts";

/** The key of the network that stands in for Docker's default bridge, which is separate from the project's networks. */
const DEFAULT_BRIDGE_KEY = "default-bridge";

export function withClusterNetworks(scope: StackScope): Model {
  const { model } = scope;
  const declared: Named<Network> = { default: {}, [DEFAULT_BRIDGE_KEY]: {}, ...model.networks };
  checkHostAccess(scope);
  return {
    ...model,
    networks: mapNamed(declared, (network) => asOverlay(network, scope)),
    services: mapNamed(model.services, (service) => withPorts(withNames(withoutBridgeMode(service), scope), scope)),
  };
}

/** A host has a route to its bridges, but not to an overlay. The file does not show whether a service relies on that. */
function checkHostAccess({ model, reading }: StackScope): void {
  const services = Object.entries(model.services ?? {});
  const [address] = services
    .flatMap(([, { networks }]) => Object.entries(networks ?? {}))
    .filter(([key]) => isBridge(own(model.networks, key) ?? {}))
    .flatMap(([, attachment]) => attachment?.ipv4_address || []);
  if (address === undefined) return;
  for (const [key, service] of services.filter(([, { network_mode: mode }]) => mode === "host"))
    reading.losses.add(locationOf(service, "network_mode"), {
      setting: "host_access",
      message: `service ${key} has network_mode: host, so it cannot reach an ipv4_address such as ${address}: publish the port that it needs on 127.0.0.1, and connect to that`,
    });
}

function isBridge({ driver = "" }: Network): boolean {
  return ["", BRIDGE_DRIVER].includes(driver);
}

function withoutBridgeMode(service: Service): Service {
  if (service.network_mode !== BRIDGE_DRIVER && service.network_mode !== "default") return service;
  return { ...service, network_mode: undefined, networks: { [DEFAULT_BRIDGE_KEY]: null } };
}

function asOverlay(network: Network, { notes, obstacles, stack }: StackScope): Network {
  const { driver_opts: written = {} } = network;
  const config = network.ipam?.config?.filter(
    ({ subnet = "" }) => network.enable_ipv6 !== false || !subnet.includes(":"),
  );
  const ipam = { ...network.ipam, config };
  if (network.external === true || !isBridge(network)) return { ...network, ipam };
  const options = mapNamed(written, (value, key) => {
    if (effectiveOptions(OVERLAY_DRIVER).includes(key)) return value;
    // The host has no address on an internal overlay, as the gateway mode "isolated" requests.
    if (key === HOST_BINDING_OPTION || (network.internal === true && key.startsWith(GATEWAY_MODE_OPTION)))
      return undefined;
    const missing = missingProtection(BRIDGE_DRIVER, [key, value]);
    if (missing !== undefined) obstacles.add(locationOf(written, key), missing);
    else
      notes.add(
        locationOf(written, key),
        asWarning("compose-hint-ignored", `${key} is ignored: the network is an overlay, which connects all nodes`),
      );
    return undefined;
  });
  // Without the label com.docker.compose.network, `docker compose up` rejects the network instead of starting a second
  // copy of the project on it.
  const labels = { ...network.labels, [COMPOSE_PROJECT_LABEL]: stack };
  // Any container can join a bridge.
  return { ...network, driver: OVERLAY_DRIVER, driver_opts: options, ipam, labels, attachable: true };
}
