// The kernel state of direct (unencapsulated) networks: a veth per container, and routes in a dedicated table that is
// consulted before the main one. All of it can be identified from the kernel, so nothing is stored.

import {
  type NetworkWorker,
  rtnetlink,
  rtnetlinkLinks,
  rtnetlinkNeighbours,
  rtnetlinkRouting,
} from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import { ipBytes, stripPrefixLength } from "../../../proto/base/ip.ts";
import type { DirectPlan, Uplink } from "./plan.ts";
import { HostFirewall } from "../bridge/host-firewall.ts";
import { interfaceTable, nextInterfaceName } from "../device/container-interface.ts";
import { subnetOf } from "../mesh/static-config.ts";
import { MESH } from "../mesh/constants.ts";
import { macOf } from "../mesh/plan.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";
import { filterInterface } from "../guard/source-filter.ts";

/** Name prefix of the host ends of veths. The container's address follows in hex. */
export const DIRECT_VETH_PREFIX = "tsd";
const VETH_NAME = /^tsd([0-9a-f]{8})$/;
/** The routing table number, which is also the priority of its policy rule. */
const TABLE = 7_877;
const RULE = { family: rtnetlink.AF.INET, priority: TABLE, table: TABLE };
const MARK = "tsswarm: networks without encapsulation";
const UNREACHABLE = 7;
const LOOPBACK_INDEX = 1;

export interface DirectVeth {
  /** The container's address, without a prefix length. */
  readonly address: string;
  /** In CIDR notation. */
  readonly subnet: string;
  readonly mtu: number;
  /** The node's address on the nodes' subnet, in CIDR notation. */
  readonly uplink: string;
  readonly isInternal: boolean;
  /** The name of the container's end. Defaults to the next free one. */
  readonly interfaceName: string | undefined;
  /** A process in the container's namespace. */
  readonly pid: number;
}

export class DirectKernel {
  readonly #space: NamespaceClient;
  readonly #firewall: HostFirewall;

  constructor({ worker }: { readonly worker: NetworkWorker }) {
    this.#space = new NamespaceClient({ worker, path: "" });
    this.#firewall = new HostFirewall({ worker, bridge: `${DIRECT_VETH_PREFIX}+`, mark: MARK });
  }

  /** Finds the interface that has this address. */
  async uplink(address: string): Promise<Uplink | undefined> {
    const addresses = rtnetlink.addressesOf(await this.#space.list("host", rtnetlink.dumpAddresses()));
    const holder = addresses.find((each) => each.address === address);
    const link = (await this.#links("host")).find(({ index }) => index === holder?.index);
    if (holder === undefined || link === undefined) return undefined;
    return { index: link.index, address: `${address}/${holder.prefix}`, mtu: link.mtu };
  }

  /** Returns the container addresses that have a veth on this node. */
  async plugged(): Promise<readonly string[]> {
    return (await this.#links("host")).flatMap(({ name }) => addressOf(name) ?? []);
  }

  /** Creates or repairs the veth. Returns a description of each repair. */
  async plug(veth: DirectVeth): Promise<readonly string[]> {
    const { address, subnet, mtu, pid, uplink } = veth;
    const name = nameOf(address);
    const mac = macOf(address);
    const found: string[] = [];
    let [outside, inside] = [await this.#outside(name), await this.#inside(pid, mac)];
    if (outside === undefined || inside === undefined) {
      found.push(`the veth to ${address}`);
      // Delete any veth left by a previous container with this address.
      await this.#space.drop("host", [rtnetlink.deleteLink(name)]);
      const there = { name: veth.interfaceName ?? (await nextInterfaceName(this.#space, pid)), mac, pid };
      await this.#space.route("host", [
        rtnetlinkLinks.makeVethPair({ mtu, here: { name, mac: MESH.gateway.mac }, there }),
      ]);
      [outside, inside] = [await this.#outside(name), await this.#inside(pid, mac)];
    }
    const [here, there] = [defined(outside, "the new veth"), defined(inside, "the new interface")];
    if (found.length === 0 && !(here.up && there.up)) found.push(`the veth to ${address} was down`);
    const mtus = [
      ["host", here],
      [{ pid }, there],
    ] as const;
    for (const [where, link] of mtus)
      if (link.mtu !== mtu) await this.#space.route(where, [rtnetlinkLinks.setMtu({ index: link.index, mtu })]);
    if (!there.up) await filterInterface(this.#space, pid, { name: there.name, mac, addresses: [address] });
    const [index, hop] = [there.index, MESH.gateway.v4];
    await this.#space.route({ pid }, [rtnetlink.setUp(LOOPBACK_INDEX), rtnetlink.setUp(index)]);
    await this.#space.ensure({ pid }, [rtnetlink.addAddress({ index, address, prefix: 32 })]);
    await this.#space.route({ pid }, [
      rtnetlinkNeighbours.putNeighbour({ index, address: hop, mac: MESH.gateway.mac }),
      rtnetlinkRouting.putRoute({ to: subnetOf(subnet), via: hop, index, onlink: true, source: address }),
    ]);
    if (!veth.isInternal) {
      // Replies to the nodes must not take the default route, where their source address counts as forged.
      const table = interfaceTable(index);
      const rule = { family: rtnetlink.AF.INET, priority: table, table, from: `${address}/32` };
      await this.#space.route({ pid }, [
        rtnetlinkRouting.putRoute({ to: subnetOf(uplink), via: hop, index, onlink: true, table }),
      ]);
      await this.#space.ensure({ pid }, [rtnetlinkRouting.addRule(rule)]);
    }
    // Containers must not act as routers, even if the host accepts advertisements on other interfaces.
    await this.#space.set("host", [[`net/ipv6/conf/${name}/accept_ra`, "0"]]);
    await this.#space.route("host", [
      rtnetlink.setUp(here.index),
      rtnetlinkRouting.putRoute({
        to: `${address}/32`,
        index: here.index,
        table: TABLE,
        source: stripPrefixLength(uplink),
        isProtected: true,
      }),
      rtnetlinkNeighbours.putNeighbour({ index: here.index, address, mac }),
    ]);
    return found;
  }

  /** Deletes the veth, and with it its route, if it exists. */
  async unplug(address: string): Promise<void> {
    await this.#space.drop("host", [rtnetlink.deleteLink(nameOf(address))]);
  }

  /** Applies the routes to other nodes and their policy rule. Returns a description of each repair. */
  async follow(plan: DirectPlan, uplink: Uplink): Promise<readonly string[]> {
    const found = (await this.#ensureRule()) ? ["the policy routing rule for direct networks"] : [];
    const known = new Map((await this.#routes()).map((route) => [routeText(route), route]));
    const wanted = new Map(
      [...plan.routes].map(([to, via]) => {
        const route =
          via === undefined
            ? ({ to, type: "unreachable", table: TABLE } as const)
            : { to, via, index: uplink.index, table: TABLE };
        return [routeText({ to, via, type: via === undefined ? UNREACHABLE : 1 }), route];
      }),
    );
    const missing = [...wanted].filter(([text]) => !known.has(text));
    const stale = [...known].filter(([text]) => !wanted.has(text));
    found.push(...missing.map(([text]) => text), ...stale.map(([text]) => `${text} (stale)`));
    for (const [, { to, via, index }] of stale)
      await this.#space.drop("host", [deleting({ to, ...(via === undefined ? {} : { via }), index })]);
    // The unprotected routes of earlier releases are replaced in place.
    const written = [...wanted].filter(([text]) => known.get(text)?.isProtected !== true);
    await this.#space.route(
      "host",
      written.map(([, route]) => rtnetlinkRouting.putRoute({ ...route, isProtected: true })),
    );
    await this.#firewall.pass();
    return found;
  }

  /** Removes all kernel state of direct networks. */
  async remove(): Promise<void> {
    for (const address of await this.plugged()) await this.unplug(address);
    for (const { to, via, index, type } of await this.#routes())
      await this.#space.drop("host", [deleting({ to, via, index, type })]);
    await this.#space.drop("host", [rtnetlinkRouting.deleteRule(RULE)]);
    await this.#firewall.withdraw();
  }

  /** Whether any such kernel state exists. */
  async isThere(): Promise<boolean> {
    return (await this.plugged()).length > 0 || (await this.#routes()).length > 0;
  }

  /** Returns whether the rule was missing. */
  async #ensureRule(): Promise<boolean> {
    const list = await this.#space.list("host", rtnetlinkRouting.dumpRules(RULE.family));
    const rules = rtnetlinkRouting.rulesOf(list).filter(({ priority, table }) => table === TABLE && priority === TABLE);
    if (!rules.some(({ isProtected }) => isProtected))
      await this.#space.ensure("host", [rtnetlinkRouting.addRule({ ...RULE, isProtected: true })]);
    // The kernel deletes the first match, which is the rule of an earlier release.
    if (rules[0]?.isProtected === false) await this.#space.drop("host", [rtnetlinkRouting.deleteRule(RULE)]);
    return rules.length === 0;
  }

  /** Excludes routes to local containers, which belong to their veths. */
  async #routes(): Promise<readonly rtnetlinkRouting.KnownRoute[]> {
    const list = await this.#space.list("host", rtnetlinkRouting.dumpRoutes(rtnetlink.AF.INET));
    return rtnetlinkRouting
      .routesOf(list)
      .filter(({ table, via, type }) => table === TABLE && (via !== undefined || type === UNREACHABLE));
  }

  async #outside(name: string): Promise<rtnetlink.Link | undefined> {
    return (await this.#links("host")).find((link) => link.name === name);
  }

  async #inside(pid: number, mac: string): Promise<rtnetlink.Link | undefined> {
    const list = await this.#space.list({ pid }, rtnetlink.dumpLinks());
    const macs = rtnetlinkLinks.macsOf(list);
    return rtnetlink.linksOf(list).find(({ kind, index }) => kind === "veth" && macs.get(index) === mac);
  }

  async #links(where: "host" | { readonly pid: number }): Promise<readonly rtnetlink.Link[]> {
    return rtnetlink.linksOf(await this.#space.list(where, rtnetlink.dumpLinks()));
  }
}

function deleting(route: {
  readonly to: string;
  readonly via?: string | undefined;
  readonly index?: number | undefined;
  readonly type?: number;
}): ReturnType<typeof rtnetlinkRouting.deleteRoute> {
  const { to, via, index } = route;
  return rtnetlinkRouting.deleteRoute({
    to,
    table: TABLE,
    ...(via === undefined ? { type: "unreachable" as const } : { via }),
    ...(via === undefined || index === undefined ? {} : { index }),
  });
}

function routeText({
  to,
  via,
  type,
}: {
  readonly to: string;
  readonly via: string | undefined;
  readonly type: number;
}): string {
  return type === UNREACHABLE ? `the unreachable route for ${to}` : `the route to ${to} via ${via ?? "a veth"}`;
}

function nameOf(address: string): string {
  return `${DIRECT_VETH_PREFIX}${ipBytes(address).toString("hex")}`;
}

function addressOf(name: string): string | undefined {
  const [, digits] = VETH_NAME.exec(name) ?? [];
  return digits
    ?.match(/../g)
    ?.map((pair) => Number.parseInt(pair, 16))
    .join(".");
}
