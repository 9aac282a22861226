// The predefined networks of every cluster: ingress, which carries published ports, host and none.

import { type IpRange, printCidr, toIpRange } from "../../../proto/base/ip.ts";
import { Network } from "../../../proto/gen/objects.ts";
import { NetworkSpec } from "../../../proto/gen/specs.ts";
import { HOST_DRIVER, NULL_DRIVER, OVERLAY_DRIVER } from "../../../proto/model/network/driver.ts";
import { type NormalizedNetwork, normalizeNetwork } from "../../../proto/model/objects.ts";
import { withIpamDefaults } from "../../../proto/model/network/ipam.ts";
import { INGRESS_VNI, firstFree, holdersOf, networkHolders } from "../addresses/subnets.ts";
import type { NewId } from "../passes/pass.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export const INGRESS_NAME = "ingress";
const INGRESS_IPV6 = "fd00:255::/64";
/**
 * Tried in order. The subnet is in every node's routes and cannot be changed, so it is a /18: small, yet with room for
 * the nodes and several thousand tasks during an update. Those outside 10.0.0.0/8 are for nodes with a route to all of
 * it. Nodes and tasks are identified by the last 16 bits of their address, so none may be larger than a /16.
 */
const INGRESS_SUBNETS: readonly IpRange[] = [
  "10.57.0.0/18",
  "10.57.64.0/18",
  "10.57.128.0/18",
  "10.93.128.0/18",
  "172.29.128.0/18",
  "172.27.128.0/18",
  "172.23.128.0/18",
  "192.168.128.0/18",
].map(toIpRange);

/** Returns the predefined networks to create. Ingress gets a subnet that no node has a route to, if there is one. */
export function missingNetworks(view: ReadTx, newNetworkId: NewId): readonly NormalizedNetwork[] {
  const missing: NormalizedNetwork[] = [];
  const has = (name: string): boolean => view.networks.byName(name).length > 0;
  const plain = (name: string, driver: string): NormalizedNetwork =>
    normalizeNetwork(Network.create({ id: newNetworkId(), spec: NetworkSpec.create({ name, driver }) }));
  if (!has(INGRESS_NAME)) missing.push(...ingressNetwork(view, newNetworkId));
  if (!has("host")) missing.push(plain("host", HOST_DRIVER));
  if (!has("none")) missing.push(plain("none", NULL_DRIVER));
  return missing;
}

function ingressNetwork(view: ReadTx, newNetworkId: NewId): readonly NormalizedNetwork[] {
  const subnet = firstFree(INGRESS_SUBNETS, holdersOf(view)) ?? firstFree(INGRESS_SUBNETS, networkHolders(view));
  if (subnet === undefined) return [];
  const spec = NetworkSpec.create({ name: INGRESS_NAME, driver: OVERLAY_DRIVER, ingress: true, ipv6: true });
  const ipam = [printCidr(subnet), INGRESS_IPV6].map((text) =>
    withIpamDefaults({ subnet: text, ipRange: "", gateway: "" }),
  );
  return [normalizeNetwork({ ...Network.create({ id: newNetworkId(), spec, vni: INGRESS_VNI }), ipam })];
}
