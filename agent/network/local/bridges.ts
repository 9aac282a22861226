// Manages the bridge devices of local networks, with their addresses and host firewall rules.

import { type NetworkWorker, rtnetlink, rtnetlinkRouting } from "../../../native/index.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { toIpRange } from "../../../proto/base/ip.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { LINK_LOCAL } from "../bridge/addresses.ts";
import { HostFirewall } from "../bridge/host-firewall.ts";
import { isFamilySupported } from "../device/container-interface.ts";
import { macOf } from "../mesh/plan.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";
import type { UsedSubnet } from "./ipam.ts";
import { DEVICE_PREFIX, OPTION, bridgeOf } from "./network.ts";

const { INET, INET6 } = rtnetlink.AF;
/**
 * Route prefix lengths. A route shorter than `narrow` acts as a default route, and one shorter than `lan` is not a
 * single network.
 */
const ROUTE = { narrow: 8, lan: 16 } as const;

export class Bridges {
  readonly #worker: NetworkWorker;
  readonly #space: NamespaceClient;

  constructor(worker: NetworkWorker) {
    this.#worker = worker;
    this.#space = new NamespaceClient({ worker, path: "" });
  }

  async links(): Promise<readonly rtnetlink.Link[]> {
    return rtnetlink.linksOf(await this.#space.list("host", rtnetlink.dumpLinks()));
  }

  /** Creates the bridge or repairs it. */
  async make(network: NetworkEntry): Promise<void> {
    const { gateways, mtu, subnets } = network;
    const name = bridgeOf(network);
    await this.#space.ensure("host", [rtnetlink.makeBridge({ name, mtu, mac: macOf(gateways[0] ?? "") })]);
    const [link] = rtnetlink.linksOf(await this.#space.list("host", rtnetlink.getLink(name)));
    if (link?.kind !== "bridge")
      throw preconditionError(`network interface ${name} is not a bridge; rename or remove it`);
    const hasV6 = subnets.length > 1;
    await this.#space.set("host", [[`net/ipv4/conf/${name}/route_localnet`, "1"], ...settingsV6(name, hasV6)]);
    const own = subnets.map((subnet, at) => ({ address: gateways[at] ?? "", prefix: toIpRange(subnet).prefix }));
    const { index } = link;
    const addresses = (hasV6 ? [...own, LINK_LOCAL] : own).map((each) => rtnetlink.addAddress({ index, ...each }));
    await this.#space.ensure("host", [rtnetlink.setUp(index), ...addresses]);
  }

  async remove(network: NetworkEntry): Promise<void> {
    await this.#space.drop("host", [rtnetlink.deleteLink(bridgeOf(network))]);
    const named = network.options[OPTION.device];
    if (named !== undefined) await this.#hostFirewall(named).withdraw();
  }

  /** Returns the networks whose bridge is missing, is down or lacks an address. */
  async broken(networks: readonly NetworkEntry[]): Promise<readonly NetworkEntry[]> {
    if (networks.length === 0) return [];
    const up = new Map((await this.links()).filter((link) => link.up).map(({ index, name }) => [index, name]));
    const addresses = rtnetlink.addressesOf(await this.#dump(rtnetlink.dumpAddresses));
    const there = new Set(addresses.map(({ address, index }) => `${up.get(index) ?? ""} ${address}`));
    return networks.filter((network) => network.gateways.some((each) => !there.has(`${bridgeOf(network)} ${each}`)));
  }

  async passHostFirewall(networks: readonly NetworkEntry[]): Promise<void> {
    for (const name of new Set(networks.map(({ options }) => options[OPTION.device] ?? `${DEVICE_PREFIX}+`)))
      await this.#hostFirewall(name).pass();
  }

  /** Returns the subnets that the host has routes to. */
  async routed(): Promise<readonly UsedSubnet[]> {
    return rtnetlinkRouting
      .routesOf(await this.#dump(rtnetlinkRouting.dumpRoutes))
      .filter(({ to }) => toIpRange(to).prefix >= ROUTE.narrow)
      .map(({ to, via }) => ({
        subnet: to,
        by: "the host's routes",
        isWide: via !== undefined || toIpRange(to).prefix < ROUTE.lan,
      }));
  }

  async #dump(message: typeof rtnetlinkRouting.dumpRoutes): ReturnType<NamespaceClient["list"]> {
    return (await Promise.all([INET, INET6].map((family) => this.#space.list("host", message(family))))).flat();
  }

  #hostFirewall(bridge: string): HostFirewall {
    return new HostFirewall({ worker: this.#worker, bridge, mark: `tsswarm: containers on ${bridge}` });
  }
}

/** The IPv6 sysctls for an interface on a local network, where router advertisements are not trusted. */
export function settingsV6(device: string, hasV6: boolean): readonly (readonly [string, string])[] {
  if (!isFamilySupported("::")) return [];
  return [
    [`net/ipv6/conf/${device}/accept_ra`, "0"],
    [`net/ipv6/conf/${device}/disable_ipv6`, hasV6 ? "0" : "1"],
  ];
}
