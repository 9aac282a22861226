// Manages the veths between standalone containers and local bridges. Deleting a veth blocks on the kernel, so an exited
// container's veth is left to disappear with its namespace. Veths are named after their address, so the address's next
// owner finds any leftover.

import { rtnetlink, rtnetlinkRouting } from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import { hasErrno, invalid } from "../../../proto/base/errors.ts";
import { ipBytes, stripPrefixLength, toIpRange } from "../../../proto/base/ip.ts";
import { STANDALONE_VETH_PREFIX } from "../bridge/standalone.ts";
import type { NamespaceClient, NamespaceRef } from "../mesh/namespace-client.ts";
import type { Message } from "../rule-helpers.ts";
import { settingsV6 } from "./bridges.ts";
import { type Member, isBridged, defaultRoutesOf } from "./members.ts";
import { OPTION, bridgeOf, isOff } from "./network.ts";
import { filterInterface } from "../guard/source-filter.ts";

export class Veths {
  readonly #space: NamespaceClient;

  constructor(space: NamespaceClient) {
    this.#space = space;
  }

  async plug(member: Member, pid: number): Promise<void> {
    const { addresses, mac, network } = member;
    const [master, name] = await Promise.all([this.#indexOf("host", bridgeOf(network)), this.#deviceName(member, pid)]);
    const make = [rtnetlink.makeVeth({ name: vethOf(member), mtu: network.mtu, master, peer: { name, mac, pid } })];
    try {
      await this.#space.route("host", make);
    } catch (error) {
      if (!hasErrno(error, "EEXIST")) throw error;
      await this.unplug(member);
      await this.#space.route("host", make);
    }
    // Neighbours may have cached another MAC for this address.
    const announce = [`net/ipv4/conf/${name}/arp_notify`, "1"] as const;
    const [index] = await Promise.all([
      this.#indexOf({ pid }, name),
      filterInterface(this.#space, pid, { name, mac, addresses: addresses.map(stripPrefixLength) }),
      this.#space.route("host", portSettings(member)),
      this.#space.set("host", settingsV6(vethOf(member), false)),
      this.#space.set({ pid }, [announce, ...settingsV6(name, addresses.length > 1)]),
    ]);
    const own = addresses.map((each) =>
      rtnetlink.addAddress({ index, address: stripPrefixLength(each), prefix: toIpRange(each).prefix }),
    );
    await this.#space.route({ pid }, [...own.slice(0, 1), rtnetlink.setUp(index), ...own.slice(1)]);
  }

  async unplug(member: Member): Promise<void> {
    await this.#space.drop("host", [rtnetlink.deleteLink(vethOf(member))]);
  }

  /** Sets the container's default routes for these attachments. */
  async setDefaultRoutes(members: readonly Member[], pid: number): Promise<void> {
    const routes = defaultRoutesOf(members).map(({ via }) => ({ to: via.includes(":") ? "::/0" : "0.0.0.0/0", via }));
    await this.#space.route({ pid }, routes.map(rtnetlinkRouting.putRoute));
  }

  /** Deletes orphaned veths and reconnects those that lost their bridge. */
  async repair(links: readonly rtnetlink.Link[], members: readonly Member[]): Promise<void> {
    const owners = new Map(members.filter(isBridged).map((member) => [vethOf(member), member]));
    const indexes = new Map(links.map(({ index, name }) => [name, index]));
    const veths = links.filter(({ kind, name }) => kind === "veth" && name.startsWith(STANDALONE_VETH_PREFIX));
    // Send all requests in this tick, before another container can reuse one of the names.
    const repairs = veths.map(async (link) => {
      const owner = owners.get(link.name);
      if (owner === undefined) return this.#space.drop("host", [rtnetlink.deleteLink(link.name)]);
      const master = indexes.get(bridgeOf(owner.network));
      if (master === undefined || (link.master === master && link.up)) return;
      return this.#space.drop("host", [rtnetlink.setMaster({ index: link.index, master }), ...portSettings(owner)]);
    });
    await Promise.all(repairs);
  }

  async #deviceName({ device }: Member, pid: number): Promise<string> {
    const names = new Set(
      rtnetlink.linksOf(await this.#space.list({ pid }, rtnetlink.dumpLinks())).map(({ name }) => name),
    );
    if (names.has(device)) throw invalid(`the container already has an interface named ${device}`);
    let number = 0;
    while (names.has(`eth${number}`)) number += 1;
    return device || `eth${number}`;
  }

  async #indexOf(where: NamespaceRef, name: string): Promise<number> {
    const [link] = rtnetlink.linksOf(await this.#space.list(where, rtnetlink.getLink(name)));
    return defined(link, "an interface in the kernel's reply").index;
  }
}

/** With br_netfilter, a container needs hairpin mode to reach its own published port. */
function portSettings(member: Member): readonly Message[] {
  const name = vethOf(member);
  return [isOff(member.network.options[OPTION.icc]) ? rtnetlink.setIsolated(name) : rtnetlink.setHairpin(name)];
}

function vethOf({ addresses }: Member): string {
  return `${STANDALONE_VETH_PREFIX}${ipBytes(stripPrefixLength(addresses[0] ?? "")).toString("hex")}`;
}
