// Decides which IPv4 subnet a node bridge uses when it starts. Pure.

import { preconditionError } from "../../../proto/base/errors.ts";
import { type IpRange, covers, overlaps, printCidr, toIpRange } from "../../../proto/base/ip.ts";
import { isSameSubnet } from "./subnet.ts";

/**
 * Tried in order. A bridge has at most 1,023 ports, so a /20 is enough. Each lies at the end of its /16, which a
 * network that has the whole /16 uses last. Those outside 10.0.0.0/8 are for hosts with a route to all of it.
 */
export const CANDIDATES: readonly string[] = [
  ...[240, 224, 208, 192].map((third) => `10.57.${third}.0/20`),
  "10.93.240.0/20",
  ...Array.from({ length: 12 }, (_, index) => `172.${29 - index}.240.0/20`),
  "192.168.240.0/20",
];

export interface SubnetSituation {
  /** The value of `--bip`. */
  readonly configured: IpRange | undefined;
  /** The subnet that the bridge has, or last had. */
  readonly previous: IpRange | undefined;
  /** Whether running containers have addresses in `previous`. */
  readonly isInUse: boolean;
  /** The host's routes, except the bridge's own. */
  readonly routes: readonly IpRange[];
  /** The subnets of the node's other networks, which may have no routes yet. */
  readonly networks: readonly IpRange[];
}

export interface SubnetChoice {
  readonly subnet: IpRange;
  /** Set if the user should know why the bridge has this subnet. */
  readonly warning?: string;
}

/** Running containers never lose their subnet. Throws FailedPrecondition if no subnet can be used. */
export function chooseSubnet(situation: SubnetSituation): SubnetChoice {
  const { configured, previous, isInUse, routes, networks } = situation;
  if (configured !== undefined) return chooseConfigured(configured, situation);
  const isFree = (subnet: IpRange): boolean => ![...routes, ...networks].some((used) => overlaps(used, subnet));
  if (previous !== undefined && (isInUse || isFree(previous))) return { subnet: previous };
  const subnet = CANDIDATES.map(toIpRange).find(isFree);
  if (subnet === undefined)
    throw preconditionError(
      "every default subnet for the node's bridge overlaps a host route: choose an unused one with `tsswarmd --bip ADDRESS/PREFIX`",
    );
  if (previous === undefined) return { subnet };
  const warning = `the bridge moves from ${printCidr(previous)} to ${printCidr(subnet)}, because a host route or network overlaps its subnet`;
  return { subnet, warning };
}

function chooseConfigured(configured: IpRange, { previous, isInUse, routes, networks }: SubnetSituation): SubnetChoice {
  const flag = `--bip ${printCidr(configured)}`;
  if (previous !== undefined && isInUse) {
    if (isSameSubnet(previous, configured)) return { subnet: previous };
    const warning = `${flag} is not applied yet, because running containers use ${printCidr(previous)}: stop them (drain the node) and restart tsswarmd, or reboot`;
    return { subnet: previous, warning };
  }
  // A wider route, as a VPN installs, is no conflict: the user has set a part of it aside.
  const conflict =
    networks.find((network) => overlaps(network, configured)) ?? routes.find((route) => covers(configured, route));
  if (conflict === undefined) return { subnet: configured };
  const problem = `${flag} overlaps ${printCidr(conflict)}, which a host route or network uses: choose another --bip`;
  if (previous === undefined) throw preconditionError(problem);
  return { subnet: previous, warning: `the bridge keeps ${printCidr(previous)}, because ${problem}` };
}
