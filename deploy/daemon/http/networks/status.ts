// The address usage of a network's subnets, as API 1.52 reports it.

import { type IpRange, covers, networkOf, stripPrefixLength, toIpRange } from "../../../../proto/base/ip.ts";
import type { IpamConfig } from "../../../../proto/gen/specs.ts";
import type { JsonObject } from "../../../docker/json/value.ts";
import { type KnownNetwork, attachedContainers } from "../../services/network-lookup.ts";
import type { Backend } from "../route.ts";
import type { ApiRequest } from "../server/request.ts";

/** Undefined for a cluster network on a worker, which does not know all its addresses. */
export async function networkStatus(
  network: KnownNetwork,
  request: ApiRequest,
  backend: Backend,
): Promise<JsonObject | undefined> {
  const isLocal = network.scope === "local";
  if (!isLocal && backend.role() !== "manager") return undefined;
  const use = isLocal ? [] : (await backend.control.getNetwork({ ref: network.id }, request)).use;
  const attached = isLocal ? attachedContainers(backend, network.id) : [];
  const addresses = [
    ...Object.values(network.auxiliary),
    ...attached.flatMap(({ endpoint }) => [endpoint.address, endpoint.addressV6]),
  ];
  const subnets = network.ipam.map((config) => {
    const allocated = use.find(({ subnet }) => subnet === config.subnet)?.used ?? 0;
    return [config.subnet, subnetStatus(config, addresses, allocated)] as const;
  });
  return { IPAM: { Subnets: Object.fromEntries(subnets) } };
}

/** `allocated` counts further addresses in the IP range. Docker counts the network and broadcast addresses as used. */
export function subnetStatus(config: IpamConfig, addresses: readonly string[], allocated: number): JsonObject {
  const [subnet, range] = [networkOf(toIpRange(config.subnet)), toIpRange(config.ipRange || config.subnet)];
  const sizeOf = ({ bits, prefix }: IpRange): number => 2 ** (bits - prefix);
  const offsets = subnet.bits === 32 ? [0, sizeOf(subnet) - 1] : [0];
  const used = [
    ...offsets.map((offset) => ({ ...subnet, address: subnet.address + BigInt(offset), prefix: subnet.bits })),
    ...[config.gateway, ...addresses].filter(Boolean).map(stripPrefixLength).map(toIpRange),
  ];
  const usedIn = (outer: IpRange): number => allocated + used.filter((ip) => covers(outer, ip)).length;
  // Clients decode an unsigned 64-bit integer, which an IPv6 subnet can exceed.
  return {
    IPsInUse: usedIn(subnet),
    DynamicIPsAvailable: Math.min(sizeOf(range) - usedIn(range), Number.MAX_SAFE_INTEGER),
  };
}
