// The kernel state of the default bridge: the bridge device, the veths to containers and the published ports table.
// Each method reaches the desired state from any starting state.

import {
  type MapElement,
  type NetworkWorker,
  nftables,
  nftablesSets,
  rtnetlink,
  rtnetlinkNeighbours,
} from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import { hasErrno, preconditionError, unlessErrno } from "../../../proto/base/errors.ts";
import { bridgeAddresses, containerAddressAndRoute } from "./addresses.ts";
import { HostFirewall } from "./host-firewall.ts";
import { bindingMessages, neighbourText, taskNeighbours } from "./neighbours.ts";
import { type AddressPair, macOf } from "../mesh/plan.ts";
import {
  type Family,
  type Subnets,
  TABLES,
  TASK_GROUP,
  dropTables,
  familiesOf,
  tableMessages,
  tableRules,
} from "./rules.ts";
import { type Message, ruleText, sameTexts } from "../rule-helpers.ts";
import { readSysctl, writeSysctl } from "../sysctl.ts";
import { MAPS, type PortElement, portMessages } from "./port-maps.ts";
import { filterInterface } from "../guard/source-filter.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";

const MTU = 1_500;
const LOOPBACK_INDEX = 1;
const BRIDGED_PASS_TABLES = ["net/bridge/bridge-nf-call-iptables", "net/bridge/bridge-nf-call-ip6tables"] as const;
const FAMILY = { v4: rtnetlink.AF.INET, v6: rtnetlink.AF.INET6 } as const;

export interface KernelOptions {
  readonly worker: NetworkWorker;
  readonly bridge: string;
  /** Called once for each host firewall table that rejects our rules. */
  readonly onClosed?: (table: string) => void;
}

/** The desired kernel state. */
export interface DesiredBridge {
  readonly subnets: Subnets;
  /** Published ports. */
  readonly elements: readonly PortElement[];
  /** The containers' addresses, by the name of the host end of their veth. */
  readonly veths: ReadonlyMap<string, AddressPair>;
  /** The IPv4 addresses of all tasks, including those that are about to be attached. */
  readonly reserved: ReadonlySet<string>;
}

export class BridgeKernel {
  readonly firewall: HostFirewall;
  readonly #worker: NetworkWorker;
  readonly #bridge: string;
  #bridgeIndex = 0;
  readonly #hairpins: Set<string> = new Set();

  constructor(options: KernelOptions) {
    this.#worker = options.worker;
    this.#bridge = options.bridge;
    this.firewall = new HostFirewall(options);
  }

  /** Sets up the bridge, sysctls, tables and host firewall rules. `wanted` is called again right before each use. */
  async build(wanted: () => DesiredBridge): Promise<void> {
    const { subnets } = wanted();
    await this.#ensureBridge(subnets);
    for (const [name, value] of this.#sysctls(subnets)) await writeSysctl(name, value);
    for (const [family, subnet] of familiesOf(subnets)) await this.#ensureAddresses(family, subnet);
    await this.#connectVeths(wanted().veths);
    await this.#unbindOthers(wanted);
    await this.#nft(tableMessages({ bridge: this.#bridge, subnets }, wanted().elements));
    await this.firewall.pass();
  }

  /** Describes everything that was changed or removed externally. Returns an empty list if nothing was. */
  async drift({ subnets, elements, veths }: DesiredBridge): Promise<readonly string[]> {
    const families = familiesOf(subnets);
    const requested = this.#worker.run([
      { protocol: "route", messages: [rtnetlink.dumpLinks()] },
      ...families.flatMap(([family]) => [
        { protocol: "route" as const, messages: [rtnetlink.dumpAddresses(FAMILY[family])] },
        { protocol: "nftables" as const, messages: [nftables.dumpRules(TABLES[family])] },
        ...MAPS.map((set) => ({
          protocol: "nftables" as const,
          messages: [nftablesSets.dumpElements({ ...TABLES[family], set })],
        })),
      ]),
      { protocol: "route", messages: [rtnetlinkNeighbours.dumpNeighbours(0)] },
    ]);
    let lists;
    try {
      lists = await requested;
    } catch (error) {
      if (hasErrno(error, "ENOENT")) return ["an nftables table"];
      throw error;
    }
    const found: string[] = [];
    const links = rtnetlink.linksOf(lists[0] ?? []);
    const bridge = links.find((link) => link.name === this.#bridge);
    if (bridge?.up !== true || bridge.index !== this.#bridgeIndex) found.push("the bridge");
    // A missing veth was deleted with its container, which will be detached soon.
    const plugged = links.filter((link) => veths.has(link.name));
    if (plugged.some((link) => !this.#isConnected(link))) found.push("a container's veth");
    for (const [at, [family, subnet]] of families.entries()) {
      const [addresses = [], rules = [], onOne = [], onAll = []] = lists.slice(1 + 4 * at);
      const known = rtnetlink.addressesOf(addresses).filter((each) => each.index === bridge?.index);
      const own = bridgeAddresses(subnet);
      if (!own.every(({ address }) => known.some((each) => each.address === address)))
        found.push(`the bridge's address, ${family}`);
      const wantedRules = tableRules({ bridge: this.#bridge, family, subnet });
      if (!sameTexts(nftables.rulesOf(rules).map(ruleText), wantedRules.map(ruleText)))
        found.push(`the rules, ${family}`);
      const wantedPorts = elements.filter((element) => element.family === family);
      if (!sameTexts(nftablesSets.elementsOf([...onOne, ...onAll]).map(elementText), wantedPorts.map(elementText)))
        found.push(`the published ports, ${family}`);
    }
    const bound = new Set(rtnetlinkNeighbours.neighboursOf(lists.at(-1) ?? []).map(neighbourText));
    const tasks = plugged.flatMap(({ name }) => veths.get(name) ?? []);
    const neighbours = tasks.flatMap((task) => taskNeighbours(this.#bridgeIndex, task));
    if (!neighbours.every((each) => bound.has(neighbourText(each)))) found.push("a container's neighbour entry");
    for (const [name, value] of this.#sysctls(subnets)) if ((await readSysctl(name)) !== value) found.push(name);
    if ((await this.#withoutHairpin(plugged.map((link) => link.name))).length > 0) found.push("hairpin mode");
    return found;
  }

  /**
   * Creates a veth from the bridge into the namespace of `pid`, with addresses and default routes. Returns the assigned
   * addresses, which are IPv4 only if the container has IPv6 disabled.
   */
  async plug(veth: {
    readonly name: string;
    /** The name of the container's end. */
    readonly device: string;
    readonly pid: number;
    readonly address: AddressPair;
    readonly subnets: Subnets;
  }): Promise<AddressPair> {
    const { name, device, pid, address, subnets } = veth;
    const peer = { name: device, mac: macOf(address.v4), pid };
    const [, list = [], ports = []] = await this.#worker.run([
      {
        protocol: "route",
        messages: [
          rtnetlink.makeVeth({ name, mtu: MTU, master: this.#bridgeIndex, peer }),
          rtnetlink.setGroup({ name, group: TASK_GROUP }),
        ],
      },
      { protocol: "route", pid, messages: [rtnetlink.dumpLinks()] },
      { protocol: "route", messages: [rtnetlink.getLink(name)] },
    ]);
    // The index varies, because legacy tunnel modules add their own interfaces to every new namespace.
    const { index } = defined(
      rtnetlink.linksOf(list).find((link) => link.name === peer.name),
      "the new interface",
    );
    const addresses = [address.v4, address.v6 ?? []].flat();
    await filterInterface(new NamespaceClient({ worker: this.#worker, path: "" }), pid, { ...peer, addresses });
    // Other containers must not act as routers.
    const settings = [[`net/ipv6/conf/${device}/accept_ra`, "0"]] as const;
    await this.#worker.act({ kind: "set", pid, settings });
    const messages = [
      rtnetlink.setUp(LOOPBACK_INDEX),
      rtnetlink.setUp(index),
      ...containerAddressAndRoute({ index, address: address.v4, subnet: subnets.v4 }),
    ];
    const port = defined(rtnetlink.linksOf(ports)[0], "the new bridge port").index;
    await this.#worker.run([
      { protocol: "route", messages: bindingMessages({ bridge: this.#bridgeIndex, port, address }) },
      { protocol: "route", pid, messages },
    ]);
    await this.#setHairpins([name]);
    if (address.v6 === undefined || subnets.v6 === undefined) return { v4: address.v4 };
    const messagesV6 = containerAddressAndRoute({ index, address: address.v6, subnet: subnets.v6 });
    try {
      await this.#worker.run([{ protocol: "route", pid, messages: messagesV6 }]);
      return address;
    } catch (error) {
      if (!hasErrno(error, "EACCES")) throw error;
      return { v4: address.v4 };
    }
  }

  /** Ignores a missing veth, since a veth is deleted with its peer's namespace. */
  async unplug(name: string): Promise<void> {
    this.#hairpins.delete(name);
    await this.#runIgnoring([rtnetlink.deleteLink(name)], "ENODEV");
  }

  /** Deletes a container's neighbour entries, because a standalone container may get its address with another MAC. */
  async unbind(address: AddressPair): Promise<void> {
    if (this.#bridgeIndex === 0) return;
    for (const each of taskNeighbours(this.#bridgeIndex, address))
      await this.#runIgnoring([rtnetlinkNeighbours.deleteNeighbour(each)], "ENOENT", "ENODEV");
  }

  async publish(elements: readonly PortElement[]): Promise<void> {
    if (elements.length > 0) await this.#nft(portMessages(TABLES, "add", elements));
  }

  /** Ignores missing elements and still removes the others. */
  async withdraw(elements: readonly PortElement[]): Promise<void> {
    if (elements.length === 0) return;
    try {
      await this.#nft(portMessages(TABLES, "delete", elements));
    } catch (error) {
      if (!hasErrno(error, "ENOENT")) throw error;
      if (elements.length > 1) for (const element of elements) await this.withdraw([element]);
    }
  }

  /** Returns the names of the veths on the bridge. */
  async veths(): Promise<readonly string[]> {
    const links = await this.#links();
    const bridge = links.find((link) => link.name === this.#bridge);
    return links.filter((link) => bridge !== undefined && link.master === bridge.index).map((link) => link.name);
  }

  /** Removes the bridge, the tables and our rules in the host's chains. */
  async remove(): Promise<void> {
    await this.firewall.withdraw();
    await this.#nft(dropTables());
    await this.unplug(this.#bridge);
    this.#bridgeIndex = 0;
  }

  async #ensureBridge({ v4 }: Subnets): Promise<void> {
    const name = this.#bridge;
    const mac = macOf(bridgeAddresses(v4)[0].address);
    await this.#runIgnoring([rtnetlink.makeBridge({ name, mtu: MTU, mac })], "EEXIST");
    const bridge = (await this.#links()).find((link) => link.name === name);
    if (bridge?.kind !== "bridge") {
      throw preconditionError(`network interface ${name} is not a bridge; rename or remove it`);
    }
    this.#bridgeIndex = bridge.index;
    await this.#worker.run([{ protocol: "route", messages: [rtnetlink.setUp(bridge.index)] }]);
  }

  /** Adds the subnet's addresses and removes all others except link-local ones. */
  async #ensureAddresses(family: Family, subnet: string): Promise<void> {
    const index = this.#bridgeIndex;
    const wanted = bridgeAddresses(subnet);
    const messages = [rtnetlink.dumpAddresses(FAMILY[family])];
    const [list = []] = await this.#worker.run([{ protocol: "route", messages }]);
    const stale = rtnetlink
      .addressesOf(list)
      .filter((each) => each.index === index && !each.address.startsWith("fe80:"))
      .filter((each) => !wanted.some(({ address }) => address === each.address));
    for (const each of wanted) await this.#runIgnoring([rtnetlink.addAddress({ index, ...each })], "EEXIST");
    for (const each of stale)
      await this.#worker.run([{ protocol: "route", messages: [rtnetlink.deleteAddress(each)] }]);
  }

  #isConnected({ group, master, up }: rtnetlink.Link): boolean {
    return master === this.#bridgeIndex && up && group === TASK_GROUP;
  }

  /** Reconnects and binds veths whose bridge, group or neighbour entries were removed. */
  async #connectVeths(veths: DesiredBridge["veths"]): Promise<void> {
    const bridge = this.#bridgeIndex;
    for (const link of await this.#links()) {
      const { index, name } = link;
      const address = veths.get(name);
      if (address === undefined) continue;
      const connect = [rtnetlink.setGroup({ name, group: TASK_GROUP }), rtnetlink.setMaster({ index, master: bridge })];
      const bind = bindingMessages({ bridge, port: index, address });
      // The container may exit meanwhile.
      await this.#runIgnoring(this.#isConnected(link) ? bind : [...connect, ...bind], "ENODEV");
    }
    this.#hairpins.clear();
    const all = new Set(await this.veths());
    await this.#setHairpins([...veths.keys()].filter((name) => all.has(name)));
  }

  /** Removes the neighbour entries of tasks whose reservations were lost. Standalone containers have no IPv6. */
  async #unbindOthers(wanted: () => DesiredBridge): Promise<void> {
    const messages = [rtnetlinkNeighbours.dumpNeighbours(FAMILY.v4)];
    const [list = []] = await this.#worker.run([{ protocol: "route", messages }]);
    const { reserved } = wanted();
    for (const { address, index, mac } of rtnetlinkNeighbours.neighboursOf(list))
      if (index === this.#bridgeIndex && mac === macOf(address) && !reserved.has(address))
        await this.unbind({ v4: address });
  }

  async #setHairpins(veths: Iterable<string>): Promise<void> {
    for (const name of await this.#withoutHairpin(veths)) {
      // The kernel removes an exited container's veth in the background.
      await this.#runIgnoring([rtnetlink.setHairpin(name)], "ENODEV");
      this.#hairpins.add(name);
    }
  }

  /**
   * With br_netfilter, DNAT happens while the packet is still on the bridge. A container that connects to its own
   * published port then needs the packet sent back out of the same bridge port, which only hairpin mode allows.
   */
  async #withoutHairpin(veths: Iterable<string>): Promise<readonly string[]> {
    const settings = await Promise.all(BRIDGED_PASS_TABLES.map(readSysctl));
    if (!settings.includes("1")) return [];
    return [...veths].filter((name) => !this.#hairpins.has(name));
  }

  async #runIgnoring(messages: readonly Message[], ...errnos: readonly string[]): Promise<void> {
    await this.#worker.run([{ protocol: "route", messages }]).catch(unlessErrno(...errnos));
  }

  async #links(): Promise<readonly rtnetlink.Link[]> {
    const [list = []] = await this.#worker.run([{ protocol: "route", messages: [rtnetlink.dumpLinks()] }]);
    return rtnetlink.linksOf(list);
  }

  async #nft(messages: readonly Message[]): Promise<void> {
    await this.#worker.run([{ protocol: "nftables", messages: nftables.batch(messages) }]);
  }

  #sysctls({ v6 }: Subnets): readonly (readonly [string, string])[] {
    const bridge = this.#bridge;
    return [
      [`net/ipv4/conf/${bridge}/route_localnet`, "1"],
      ...(v6 === undefined
        ? []
        : ([
            [`net/ipv6/conf/${bridge}/disable_ipv6`, "0"],
            // Containers must not act as routers.
            [`net/ipv6/conf/${bridge}/accept_ra`, "0"],
          ] as const)),
    ];
  }
}

export function elementText({ key, data }: PortElement | MapElement): string {
  return `${Buffer.from(key).toString("hex")} ${Buffer.from(data).toString("hex")}`;
}
