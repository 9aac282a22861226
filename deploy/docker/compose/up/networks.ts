// Rewrites a project's networking for a cluster. Bridge networks become overlays, and the services' names and ports keep
// the meaning that they have on one host.

import { asWarning } from "../../../../proto/base/warning.ts";
import { BRIDGE_DRIVER, OVERLAY_DRIVER } from "../../../../proto/model/network/driver.ts";
import { GATEWAY_MODE_OPTION, effectiveOptions, missingProtection } from "../../../../proto/model/network/options.ts";
import { locationOf, mapNamed } from "../location.ts";
import type { StackScope } from "../stack/scope.ts";
import type { Model, Network, Service } from "../types.ts";
import { withNames } from "./names.ts";
import { HOST_BINDING_OPTION, withPorts } from "./ports.ts";

/** The key of the network that stands in for Docker's default bridge, which is separate from the project's networks. */
const DEFAULT_BRIDGE_KEY = "default-bridge";

export function withClusterNetworks(scope: StackScope): Model {
  const { model } = scope;
  return {
    ...model,
    networks: { [DEFAULT_BRIDGE_KEY]: {}, ...mapNamed(model.networks, (network) => asOverlay(network, scope)) },
    services: mapNamed(model.services, (service) => withPorts(withNames(withoutBridgeMode(service), scope), scope)),
  };
}

function withoutBridgeMode(service: Service): Service {
  if (service.network_mode !== BRIDGE_DRIVER && service.network_mode !== "default") return service;
  return { ...service, network_mode: undefined, networks: { [DEFAULT_BRIDGE_KEY]: null } };
}

function asOverlay(network: Network, { notes, obstacles }: StackScope): Network {
  const { driver = "", driver_opts: written = {} } = network;
  const config = network.ipam?.config?.filter(
    ({ subnet = "" }) => network.enable_ipv6 !== false || !subnet.includes(":"),
  );
  const ipam = { ...network.ipam, config };
  if (network.external === true || !["", BRIDGE_DRIVER].includes(driver)) return { ...network, ipam };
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
  return { ...network, driver: OVERLAY_DRIVER, driver_opts: options, ipam };
}
