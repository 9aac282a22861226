// Networks in the JSON shape of Docker's Engine API. For a cluster network, Containers covers all nodes and is keyed by
// task ID. Pure.

import type { NetworkDetails, NetworkTask } from "../../../proto/gen/control.ts";
import type { VirtualAddress } from "../../../proto/gen/networks.ts";
import { type Endpoint, Network, type NetworkAttachment } from "../../../proto/gen/objects.ts";
import type { EndpointSpec, PortConfig } from "../../../proto/gen/specs.ts";
import { isHostAddress } from "../../../proto/model/network/ipam.ts";
import { networkScope } from "../../../proto/model/network/driver.ts";
import { type NormalizedNetwork, normalizeNetwork, normalizeService } from "../../../proto/model/objects.ts";
import { macOf } from "./mac.ts";
import { type Json, isoTime } from "./value.ts";
import { endpointSpecJson, portJson } from "./spec.ts";

export const VNI_OPTION = "com.docker.network.driver.overlay.vxlanid_list";

/** The fields that network lists use. */
export interface ListedNetwork {
  readonly Id: string;
  readonly Name: string;
  readonly Driver: string;
  readonly Scope: string;
  readonly Created: string;
  readonly EnableIPv6: boolean;
  readonly Internal: boolean;
  readonly Labels: Readonly<Record<string, string>>;
}

/** `verbose` adds the network's services and their tasks. */
export function networkJson(details: NetworkDetails, options: { readonly verbose: boolean }): Json {
  const network = normalizeNetwork(details.network ?? Network.create());
  return {
    ...networkMetadataJson(network),
    Containers: Object.fromEntries(details.tasks.map((task) => [task.id, containerJson(task)])),
    Use: details.use.map(({ subnet, total, used }) => ({ Subnet: subnet, Addresses: total, InUse: used })),
    ...(details.encrypted !== undefined && { Encrypted: details.encrypted }),
    ...(options.verbose ? { Services: networkServicesJson(details, portJson) } : {}),
  };
}

/** The network without its containers. `auxiliary` maps names to reserved addresses, which have no prefix length. */
export function networkMetadataJson(
  network: NormalizedNetwork,
  auxiliary: Readonly<Record<string, string>> = {},
): ListedNetwork & Readonly<Record<string, Json>> {
  const keptIn = (subnet: string): Readonly<Record<string, Json>> => {
    const kept = Object.entries(auxiliary).filter(([, address]) => isHostAddress({ subnet, address }));
    return kept.length === 0 ? {} : { AuxiliaryAddresses: Object.fromEntries(kept) };
  };
  const { ipam, meta, spec, vni } = network;
  const requested = spec.ipam.map(({ subnet }) => subnet);
  return {
    Name: spec.name,
    Id: network.id,
    Created: isoTime(meta.createdAtMs),
    Scope: networkScope(network),
    Driver: spec.driver,
    EnableIPv4: true,
    EnableIPv6: spec.ipv6,
    IPAM: {
      Driver: "default",
      Options: null,
      Config: ipam.map(({ gateway, ipRange, subnet }) => ({
        Subnet: subnet,
        ...(requested.includes(subnet) && ipRange !== subnet ? { IPRange: ipRange } : {}),
        Gateway: gateway,
        ...keptIn(subnet),
      })),
    },
    Internal: spec.internal,
    Attachable: spec.attachable,
    Ingress: spec.ingress,
    ConfigFrom: { Network: "" },
    ConfigOnly: false,
    Containers: {},
    Options: { ...(vni === 0 ? {} : { [VNI_OPTION]: String(vni) }), ...spec.options },
    Labels: spec.labels,
  };
}

/** The requested endpoint spec and the effective ports and addresses. */
export function endpointJson(spec: EndpointSpec, endpoint: Endpoint | undefined): Json {
  const virtual = (endpoint?.virtualAddresses ?? []).map(({ address, networkId }) => ({
    NetworkID: networkId,
    Addr: address,
  }));
  return {
    Spec: endpointSpecJson(spec),
    ...(endpoint === undefined || endpoint.ports.length === 0 ? {} : { Ports: endpoint.ports.map(portJson) }),
    ...(virtual.length === 0 ? {} : { VirtualIPs: virtual }),
  };
}

export function attachmentsJson(attachments: readonly NetworkAttachment[]): Json {
  return attachments.map(({ addresses, networkId }) => ({ Network: { ID: networkId }, Addresses: addresses }));
}

function containerJson({ addresses, id, name, serviceId }: NetworkTask): Json {
  return {
    Name: serviceId === "" ? name : `${name}.${id}`,
    EndpointID: id,
    MacAddress: macOf(addresses),
    IPv4Address: addresses.find((address) => !address.includes(":")) ?? "",
    IPv6Address: addresses.find((address) => address.includes(":")) ?? "",
  };
}

/** Docker's clients expect each port as a string. */
export function networkServicesJson(
  { network, services, tasks }: NetworkDetails,
  portOf: (port: PortConfig) => Json,
): Json {
  return Object.fromEntries(
    services.map((service) => {
      const { endpoint, id, spec } = normalizeService(service);
      const mine = (at: VirtualAddress): boolean => at.networkId === network?.id;
      const json = {
        VIP: (endpoint?.virtualAddresses ?? []).find(mine)?.address.replace(/\/\d+$/, "") ?? "",
        Ports: (endpoint?.ports ?? []).map(portOf),
        Tasks: tasks
          .filter((task) => task.serviceId === id)
          .map((task) => ({
            Name: `${task.name}.${task.id}`,
            EndpointID: task.id,
            EndpointIP: task.addresses[0]?.replace(/\/\d+$/, "") ?? "",
            Info: { Node: task.nodeId },
          })),
      };
      return [spec.name, json] as const;
    }),
  );
}
