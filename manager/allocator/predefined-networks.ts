// The predefined networks of every cluster: ingress, which carries published ports, host and none.

import { type IpRange, printCidr } from "../../proto/base/ip.ts";
import { Network } from "../../proto/gen/objects.ts";
import { NetworkSpec } from "../../proto/gen/specs.ts";
import { HOST_DRIVER, NULL_DRIVER, OVERLAY_DRIVER } from "../../proto/model/network/driver.ts";
import { type NormalizedNetwork, normalizeNetwork } from "../../proto/model/objects.ts";
import { withIpamDefaults } from "../../proto/model/network/ipam.ts";
import { INGRESS_VNI, firstFree, holdersOf, networkHolders } from "../addresses/subnets.ts";
import type { NewId } from "../pass.ts";
import type { ReadTx } from "../store/tx.ts";

export const INGRESS_NAME = "ingress";
const INGRESS_IPV6 = "fd00:255::/64";
/**
 * Nodes and tasks on the ingress network are identified by the last 16 bits of their address, so it cannot be larger.
 */
const INGRESS_PREFIX = 16;

/** Returns the predefined networks to create. Ingress gets 10.255.0.0/16, or the next lower /16 that no node uses. */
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
  const subnet = firstFree(ingressSubnets(), holdersOf(view)) ?? firstFree(ingressSubnets(), networkHolders(view));
  if (subnet === undefined) return [];
  const spec = NetworkSpec.create({ name: INGRESS_NAME, driver: OVERLAY_DRIVER, ingress: true, ipv6: true });
  const ipam = [printCidr(subnet), INGRESS_IPV6].map((text) =>
    withIpamDefaults({ subnet: text, ipRange: "", gateway: "" }),
  );
  return [normalizeNetwork({ ...Network.create({ id: newNetworkId(), spec, vni: INGRESS_VNI }), ipam })];
}

function* ingressSubnets(): Generator<IpRange, void, undefined> {
  for (let second = 255n; second >= 0n; second -= 1n)
    yield { bits: 32, prefix: INGRESS_PREFIX, address: (10n << 24n) | (second << 16n) };
}
