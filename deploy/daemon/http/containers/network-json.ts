// A container's networks and ports in Docker's JSON.

import type { ContainerEndpoint, ContainerView } from "../../../../agent/index.ts";
import type { RequestedConfig } from "../../../docker/json/container/requested.ts";
import { listOrNull } from "../../../docker/json/container/host-config.ts";
import { bindingsJson, portKey } from "../../../docker/json/container/port-bindings.ts";
import { exposedPorts } from "../../../docker/json/container/read-network.ts";
import type { ContainerDetails, ListedPort } from "../../../docker/json/responses.ts";
import { type JsonObject, type Json, compact } from "../../../docker/json/value.ts";

/** Returns entries such as "80/tcp". */
export function exposedOf({ config, imageConfig }: ContainerView, requested: RequestedConfig): string[] {
  return exposedPorts([
    ...Object.keys(imageConfig.ExposedPorts ?? {}),
    ...requested.exposed,
    ...config.ports.map(portKey),
  ]);
}

export function networkModeOf({ config }: ContainerView, requested: RequestedConfig): string {
  return config.networkMode.startsWith("container:")
    ? config.networkMode
    : requested.networkMode || config.networkMode || "bridge";
}

/** Ports that are exposed but not published. Empty unless the container is running with its own IP address. */
function unpublished(view: ContainerView, requested: RequestedConfig): string[] {
  if (view.networks.every(({ address }) => address === "")) return [];
  const published = new Set(view.ports.map(portKey));
  return exposedOf(view, requested).filter((key) => !published.has(key));
}

/** Ports in the format of the container list. */
export function portsJson(view: ContainerView, requested: RequestedConfig): readonly ListedPort[] {
  const inner = (key: string): ListedPort => ({ PrivatePort: parseInt(key), Type: key.slice(key.indexOf("/") + 1) });
  return [
    ...view.ports.map((one) => ({ IP: one.hostIp, ...inner(portKey(one)), PublicPort: one.port?.publishedPort ?? 0 })),
    ...unpublished(view, requested).map(inner),
  ];
}

export function networkSettingsJson(
  view: ContainerView,
  requested: RequestedConfig,
): JsonObject & ContainerDetails["NetworkSettings"] & { readonly Networks: JsonObject } {
  const { pid } = view.state;
  const bridge = view.networks.find(({ name }) => name === "bridge");
  return {
    Bridge: "",
    SandboxID: pid === 0 ? "" : view.id,
    SandboxKey: pid === 0 ? "" : `/proc/${pid}/ns/net`,
    Ports: {
      ...Object.fromEntries(unpublished(view, requested).map((key) => [key, null])),
      ...bindingsJson(view.ports),
    },
    HairpinMode: false,
    LinkLocalIPv6Address: "",
    LinkLocalIPv6PrefixLen: 0,
    SecondaryIPAddresses: null,
    SecondaryIPv6Addresses: null,
    ...addressesJson(bridge ?? {}),
    Networks: networksJson(view),
  };
}

export function networksJson({ networks }: ContainerView): JsonObject {
  const one = (network: ContainerEndpoint): Json => {
    const { address, addressV6, aliases, driverOptions, gatewayPriority, links } = network.place;
    return {
      IPAMConfig: address + addressV6 === "" ? null : compact({ IPv4Address: address, IPv6Address: addressV6 }),
      Links: listOrNull(links),
      Aliases: listOrNull(aliases),
      DriverOpts: Object.keys(driverOptions).length === 0 ? null : driverOptions,
      GwPriority: gatewayPriority,
      NetworkID: network.networkId,
      ...addressesJson(network),
      DNSNames: listOrNull(network.dnsNames),
    };
  };
  return Object.fromEntries(networks.map((network) => [network.name, one(network)]));
}

function addressesJson(network: Partial<ContainerEndpoint>): JsonObject {
  const [v4 = "", v4Bits = 0] = network.address?.split("/") ?? [];
  const [v6 = "", v6Bits = 0] = network.addressV6?.split("/") ?? [];
  return {
    EndpointID: network.id ?? "",
    MacAddress: network.mac ?? "",
    Gateway: network.gateway ?? "",
    IPAddress: v4,
    IPPrefixLen: Number(v4Bits),
    IPv6Gateway: network.gatewayV6 ?? "",
    GlobalIPv6Address: v6,
    GlobalIPv6PrefixLen: Number(v6Bits),
  };
}
