// The veths from people's containers into this machine's bridges. Taking one away makes the caller wait for the kernel, so that of a container
// that has ended is left to go with its namespace. It is named by its address: who gets that next finds it, should it still be there.

import { rtnetlink, rtnetlinkRouting } from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { ipBytes, toIpRange } from "../../../proto/base/ip.ts";
import { GUEST_VETH } from "../bridge/guests.ts";
import type { MeshSpace, Where } from "../mesh/mesh-space.ts";
import { bare } from "../names/dns-names.ts";
import type { Message } from "../rule-parts.ts";
import { settingsV6 } from "./bridges.ts";
import { type Member, isBridged, waysOut } from "./members.ts";
import { OPTION, bridgeOf, isOff } from "./network.ts";

export class Veths {
  readonly #space: MeshSpace;

  constructor(space: MeshSpace) {
    this.#space = space;
  }

  async plug(member: Member, pid: number): Promise<void> {
    const { addresses, mac, network } = member;
    const [master, name] = await Promise.all([this.#indexOf("host", bridgeOf(network)), this.#deviceName(member, pid)]);
    const make = [rtnetlink.makeVeth({ name: vethOf(member), mtu: network.mtu, master, peer: { name, mac, pid } })];
    try {
      await this.#space.route("host", make);
    } catch (error) {
      if (!isSwarmError(error) || error.details["errno"] !== "EEXIST") throw error;
      await this.unplug(member);
      await this.#space.route("host", make);
    }
    // Its neighbours may remember another MAC for the address.
    const announce = [`net/ipv4/conf/${name}/arp_notify`, "1"] as const;
    const [index] = await Promise.all([
      this.#indexOf({ pid }, name),
      this.#space.route("host", portSettings(member)),
      this.#space.set("host", settingsV6(vethOf(member), false)),
      this.#space.set({ pid }, [announce, ...settingsV6(name, addresses.length > 1)]),
    ]);
    const own = addresses.map((each) =>
      rtnetlink.addAddress({ index, address: bare(each), prefix: toIpRange(each).prefix }),
    );
    await this.#space.route({ pid }, [...own.slice(0, 1), rtnetlink.setUp(index), ...own.slice(1)]);
  }

  async unplug(member: Member): Promise<void> {
    await this.#space.drop("host", [rtnetlink.deleteLink(vethOf(member))]);
  }

  /** Sets the default routes of the container that has these. */
  async leadOut(members: readonly Member[], pid: number): Promise<void> {
    const routes = waysOut(members).map(({ via }) => ({ to: via.includes(":") ? "::/0" : "0.0.0.0/0", via }));
    await this.#space.route({ pid }, routes.map(rtnetlinkRouting.putRoute));
  }

  /** Takes away those of nobody, and plugs those in again that have lost their bridge. */
  async mend(links: readonly rtnetlink.Link[], members: readonly Member[]): Promise<void> {
    const owners = new Map(members.filter(isBridged).map((member) => [vethOf(member), member]));
    const indexes = new Map(links.map(({ index, name }) => [name, index]));
    const veths = links.filter(({ kind, name }) => kind === "veth" && name.startsWith(GUEST_VETH));
    // All are asked for in this turn, before another container can be given one of their names.
    const mended = veths.map(async (link) => {
      const owner = owners.get(link.name);
      if (owner === undefined) return this.#space.drop("host", [rtnetlink.deleteLink(link.name)]);
      const master = indexes.get(bridgeOf(owner.network));
      if (master === undefined || (link.master === master && link.up)) return;
      return this.#space.drop("host", [rtnetlink.setMaster({ index: link.index, master }), ...portSettings(owner)]);
    });
    await Promise.all(mended);
  }

  async #deviceName({ device }: Member, pid: number): Promise<string> {
    const names = new Set(
      rtnetlink.linksOf(await this.#space.list({ pid }, rtnetlink.dumpLinks())).map(({ name }) => name),
    );
    if (names.has(device)) throw new SwarmError("InvalidArgument", `the container has an interface ${device} already`);
    let number = 0;
    while (names.has(`eth${number}`)) number += 1;
    return device || `eth${number}`;
  }

  async #indexOf(where: Where, name: string): Promise<number> {
    const [link] = rtnetlink.linksOf(await this.#space.list(where, rtnetlink.getLink(name)));
    return defined(link, "a device that the kernel did not deny").index;
  }
}

/** Hairpin mode lets a container call its own published port where bridged packets pass IP's tables. */
function portSettings(member: Member): readonly Message[] {
  const name = vethOf(member);
  return [isOff(member.network.options[OPTION.icc]) ? rtnetlink.setIsolated(name) : rtnetlink.setHairpin(name)];
}

function vethOf({ addresses }: Member): string {
  return `${GUEST_VETH}${ipBytes(bare(addresses[0] ?? "")).toString("hex")}`;
}
