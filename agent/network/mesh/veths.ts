// Manages the veths from the ingress namespace to local tasks. A task gets its addresses plus one neighbour and one
// default route per family, and no nftables rules. The node gets a route, a neighbour and a set element for each
// address.

import {
  nftablesSets,
  rtnetlink,
  rtnetlinkLinks,
  rtnetlinkNeighbours,
  rtnetlinkRouting,
} from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import { ipText } from "../../../proto/base/ip.ts";
import { INTERNAL_ONLY, type LocalTask, localMessages, localSets } from "./ingress-rules.ts";
import { MESH } from "./constants.ts";
import { type AddressPair, macOf } from "./plan.ts";
import type { Message } from "../rule-helpers.ts";
import type { NamespaceClient } from "./namespace-client.ts";
import { hasProcessExited } from "../component.ts";
import { filterInterface } from "../guard/source-filter.ts";

const LOOPBACK_INDEX = 1;
const TYPE_UNICAST = 1;
const MAIN = rtnetlinkRouting.MAIN_TABLE;
/** Each family with its default route destination. */
const FAMILIES = [
  [rtnetlink.AF.INET, "0.0.0.0/0"],
  [rtnetlink.AF.INET6, "::/0"],
] as const;
/** Inside a task, the routing table number and rule priority for its other interface. */
const OTHER_TABLE = 101;

export interface MeshVeth extends LocalTask {
  /** The name of the node's end. */
  readonly name: string;
  /** The name of the task's end. */
  readonly interfaceName: string;
  /** A process in the task's namespace. Undefined for a veth adopted from a previous daemon. */
  readonly pid: number | undefined;
}

export class MeshVeths {
  readonly #space: NamespaceClient;
  readonly #veths: Map<string, MeshVeth> = new Map();

  constructor(space: NamespaceClient) {
    this.#space = space;
  }

  get all(): readonly MeshVeth[] {
    return [...this.#veths.values()];
  }

  get addresses(): readonly AddressPair[] {
    return this.all.map(({ address }) => address);
  }

  /** Adopts the previous daemon's veths, identifying each by the route to its task. */
  async adopt(): Promise<void> {
    const links = rtnetlink.linksOf(await this.#space.list("ingress", rtnetlink.dumpLinks()));
    const routes = await this.#routes();
    const { family, table, set } = INTERNAL_ONLY.v4;
    const elements = await this.#space.nftList("ingress", nftablesSets.dumpElements({ family, table, set }));
    const enclosed = new Set(nftablesSets.elementsOf(elements).map(({ key }) => ipText(key)));
    for (const { name, index } of links) {
      if (!name.startsWith(MESH.veth) || this.#veths.has(name)) continue;
      const found = routes.filter((each) => each.index === index && each.type === TYPE_UNICAST);
      const v4 = found.find(({ to }) => to.endsWith("/32") && !to.includes(":"))?.to.replace("/32", "");
      const v6 = found.find(({ to }) => to.endsWith("/128"))?.to.replace("/128", "");
      if (v4 === undefined) continue;
      const address = v6 === undefined ? { v4 } : { v4, v6 };
      this.#veths.set(name, {
        name,
        interfaceName: MESH.taskDevice,
        address,
        enclosed: enclosed.has(v4),
        pid: undefined,
      });
    }
  }

  /** Connects the task, or repairs its connection. */
  async plug(veth: MeshVeth & { readonly pid: number }, mtu: number): Promise<void> {
    const { name, interfaceName, pid, address } = veth;
    // Add the task to the sets before it has connectivity.
    await this.#space.nft("ingress", localMessages([veth]));
    if (!(await this.#hasBothEnds(veth))) {
      await this.#space.drop("ingress", [rtnetlink.deleteLink(name)]);
      await this.#space.drop({ pid }, [rtnetlink.deleteLink(interfaceName)]);
      const there = { name: interfaceName, mac: macOf(address.v4), pid };
      await this.#space.route("ingress", [
        rtnetlinkLinks.makeVethPair({ mtu, here: { name, mac: MESH.gateway.mac }, there }),
      ]);
    }
    const addresses = [address.v4, address.v6 ?? []].flat();
    await filterInterface(this.#space, pid, { name: interfaceName, mac: macOf(address.v4), addresses });
    const inside = await this.#indexOf({ pid }, interfaceName);
    const device = `net/ipv6/conf/${interfaceName}`;
    await this.#space.set({ pid }, address.v6 === undefined ? [] : [[`${device}/disable_ipv6`, "0"]]);
    await this.#space.route({ pid }, [
      rtnetlinkLinks.setMtu({ index: inside, mtu }),
      rtnetlink.setUp(LOOPBACK_INDEX),
      rtnetlink.setUp(inside),
    ]);
    await this.#space.ensure({ pid }, taskAddresses(address, inside));
    await this.#keepBridgeRoutes(pid, inside);
    await this.#space.route({ pid }, taskRoutes(address, inside));
    const outside = await this.#indexOf("ingress", name);
    await this.#space.route("ingress", [rtnetlink.setUp(outside), ...nodeEntries(address, outside)]);
    this.#veths.set(name, veth);
  }

  /**
   * Changes the MTU of the running tasks' veths. Path MTU discovery does not help a task, because errors about its
   * replies take their return path. A task of a previous daemon gets the MTU when it is plugged.
   */
  async resize(mtu: number): Promise<void> {
    for (const { index, mtu: has, name } of rtnetlink.linksOf(
      await this.#space.list("ingress", rtnetlink.dumpLinks()),
    )) {
      const veth = this.#veths.get(name);
      if (veth === undefined || has === mtu) continue;
      const { interfaceName, pid } = veth;
      try {
        if (pid !== undefined) {
          const links = rtnetlink.linksOf(await this.#space.list({ pid }, rtnetlink.dumpLinks()));
          const ends = links.filter((link) => link.name === interfaceName);
          await this.#space.route(
            { pid },
            ends.map((end) => rtnetlinkLinks.setMtu({ index: end.index, mtu })),
          );
        }
        await this.#space.drop("ingress", [rtnetlinkLinks.setMtu({ index, mtu })]);
      } catch (error) {
        if (pid === undefined || !hasProcessExited(pid)) throw error;
      }
    }
  }

  /** Deletes the veth if it exists, and removes the set elements that no other local task uses. */
  async unplug(name: string): Promise<void> {
    const veth = this.#veths.get(name);
    this.#veths.delete(name);
    await this.#space.drop("ingress", [rtnetlink.deleteLink(name)]);
    if (veth === undefined) return;
    const others = new Map(localSets(this.all).map(([{ set }, keys]) => [set, new Set(keys.map(ipText))]));
    for (const [set, keys] of localSets([veth])) {
      const gone = keys.filter((key) => others.get(set.set)?.has(ipText(key)) !== true);
      await this.#space.nftDrop("ingress", nftablesSets.deleteKeys(set, gone));
    }
  }

  /**
   * Repairs the node's side of every veth, recreates missing veths of live tasks, and deletes adopted veths whose
   * address belongs to no task (`isKnown`). `isLocal` says whether an address should be routed to its veth. Returns a
   * description of each repair.
   */
  async repair(options: {
    readonly mtu: number;
    readonly isLocal: (address: AddressPair) => boolean;
    readonly isKnown: (address: AddressPair) => boolean;
  }): Promise<readonly string[]> {
    const found: string[] = [];
    const links = rtnetlink.linksOf(await this.#space.list("ingress", rtnetlink.dumpLinks()));
    const routes = await this.#routes();
    for (const veth of this.all) {
      const { name, address, pid } = veth;
      const link = links.find((each) => each.name === name);
      if (pid === undefined && !options.isKnown(address)) {
        if (link !== undefined) found.push(`the veth to ${address.v4} (stale)`);
        await this.unplug(name);
        continue;
      }
      if (link === undefined) {
        // If the task has exited too, it will be detached soon.
        if (pid === undefined || hasProcessExited(pid)) continue;
        found.push(`the veth to ${address.v4}`);
        await this.plug({ ...veth, pid }, options.mtu);
        continue;
      }
      const has = (to: string): boolean => routes.some((route) => route.to === to && route.index === link.index);
      const isIntact =
        link.up &&
        (!options.isLocal(address) ||
          (has(`${address.v4}/32`) && (address.v6 === undefined || has(`${address.v6}/128`))));
      if (isIntact) continue;
      found.push(`the route to ${address.v4}`);
      await this.#space.route("ingress", [rtnetlink.setUp(link.index), ...nodeEntries(address, link.index)]);
    }
    return found;
  }

  forget(): void {
    this.#veths.clear();
  }

  /** Adds a routing table so that traffic that arrives on the default bridge is still answered through it. */
  async #keepBridgeRoutes(pid: number, inside: number): Promise<void> {
    for (const [family, everywhere] of FAMILIES) {
      const routes = rtnetlinkRouting.routesOf(await this.#space.list({ pid }, rtnetlinkRouting.dumpRoutes(family)));
      const other = routes.find((route) => route.to === everywhere && route.table === MAIN && route.index !== inside);
      if (other?.via === undefined || other.index === undefined) continue;
      const { via, index } = other;
      // A macvlan interface has its own table. A rule for it here would follow a bridge that is attached later.
      const defaults = routes.filter((each) => each.to === everywhere && each.index === index);
      if (defaults.some(({ table }) => table !== MAIN && table !== OTHER_TABLE)) continue;
      const route = rtnetlinkRouting.putRoute({ to: everywhere, via, index, table: OTHER_TABLE });
      await this.#space.route({ pid }, [route]);
      const addresses = rtnetlink.addressesOf(await this.#space.list({ pid }, rtnetlink.dumpAddresses(family)));
      const rules = addresses
        .filter((each) => each.index === index && !each.address.startsWith("fe80:"))
        .map(({ address }) =>
          rtnetlinkRouting.addRule({
            family,
            priority: OTHER_TABLE,
            table: OTHER_TABLE,
            from: `${address}/${address.includes(":") ? 128 : 32}`,
          }),
        );
      await this.#space.ensure({ pid }, rules);
    }
  }

  /** Whether both ends of the veth exist. */
  async #hasBothEnds({ interfaceName, name, pid }: MeshVeth & { readonly pid: number }): Promise<boolean> {
    const outside = rtnetlink.linksOf(await this.#space.list("ingress", rtnetlink.dumpLinks()));
    if (!outside.some((link) => link.name === name)) return false;
    const inside = rtnetlink.linksOf(await this.#space.list({ pid }, rtnetlink.dumpLinks()));
    return inside.some((link) => link.name === interfaceName);
  }

  async #indexOf(where: "ingress" | { readonly pid: number }, name: string): Promise<number> {
    const links = rtnetlink.linksOf(await this.#space.list(where, rtnetlink.dumpLinks()));
    return defined(
      links.find((link) => link.name === name),
      "the new interface",
    ).index;
  }

  async #routes(): Promise<readonly rtnetlinkRouting.KnownRoute[]> {
    const lists = [rtnetlink.AF.INET, rtnetlink.AF.INET6].map((family) =>
      this.#space.list("ingress", rtnetlinkRouting.dumpRoutes(family)),
    );
    return (await Promise.all(lists)).flatMap(rtnetlinkRouting.routesOf);
  }
}

function families(address: AddressPair): readonly (readonly ["v4" | "v6", string, string])[] {
  const v4 = ["v4", address.v4, "/32"] as const;
  return address.v6 === undefined ? [v4] : [v4, ["v6", address.v6, "/128"]];
}

function taskAddresses(address: AddressPair, index: number): readonly Message[] {
  return families(address).map(([, text, prefix]) =>
    rtnetlink.addAddress({ index, address: text, prefix: Number(prefix.slice(1)) }),
  );
}

/**
 * These default routes replace the default bridge's, because replies to mesh clients must not leave through it. The
 * gateway is the host's address, where programs expect their node, although the next hop is the ingress namespace.
 */
function taskRoutes(address: AddressPair, index: number): readonly Message[] {
  return families(address).flatMap(([family, source]) => {
    const via = MESH.host[family];
    return [
      rtnetlinkNeighbours.putNeighbour({ index, address: via, mac: MESH.gateway.mac }),
      rtnetlinkRouting.putRoute({ to: family === "v4" ? "0.0.0.0/0" : "::/0", via, index, onlink: true, source }),
    ];
  });
}

function nodeEntries(address: AddressPair, index: number): readonly Message[] {
  return families(address).flatMap(([, text, prefix]) => [
    rtnetlinkRouting.putRoute({ to: `${text}${prefix}`, index }),
    rtnetlinkNeighbours.putNeighbour({ index, address: text, mac: macOf(address.v4) }),
  ]);
}
