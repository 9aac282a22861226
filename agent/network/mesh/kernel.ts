// The kernel state of the mesh: the ingress namespace, its interfaces to the host and to other nodes, and the rules.
// Each method reaches the desired state from any starting state. Routine table changes are applied incrementally.

import { existsSync } from "node:fs";
import { join } from "node:path";
import {
  type NetworkWorker,
  rtnetlink,
  rtnetlinkLinks,
  rtnetlinkNeighbours,
  rtnetlinkRouting,
} from "../../../native/index.ts";
import { isSwarmError, preconditionError, unavailable, unlessErrno } from "../../../proto/base/errors.ts";
import { vxlanOverhead } from "../../../proto/model/network/driver.ts";
import { type MeshVeth, MeshVeths } from "./veths.ts";
import { type MeshConstants, constantsOf, hostSettings, ingressSettings } from "./static-config.ts";
import { meshDrift, readKernelEntries } from "./drift.ts";
import { type MeshEntry, entriesOf, entryChanges, entryText } from "./entries.ts";
import { ingressMessages, pauseMessages } from "./ingress-rules.ts";
import { deleteFlows } from "../flows/flow-table.ts";
import { changedProtocols, staleFlows } from "./flows.ts";
import { MESH } from "./constants.ts";
import { type MeshPlan, type AddressPair } from "./plan.ts";
import {
  HOST_TABLE,
  type HostOptions,
  hostMessages,
  hostSynTimeoutRule,
  portMessages,
  setMessages,
} from "./host-rules.ts";
import { type Message, dropTable } from "../rule-helpers.ts";
import { synTimeoutMessages } from "../syn-timeout.ts";
import { NamespaceClient } from "./namespace-client.ts";
import { disableGroOnVethUplink } from "../overlay/vxlan-gro.ts";
import type { Tunnel } from "../component.ts";
import {
  type VxlanSettings,
  adoptVxlanDevice,
  createVxlanDevice,
  findVxlanDevice,
  underlaySettings,
} from "../overlay/vxlan-device.ts";
import type { LocalDataPath } from "../path/source-address.ts";
import { tunnelPath } from "../tunnel/access.ts";

export interface MeshKernelOptions {
  readonly worker: NetworkWorker;
  /** Where the ingress namespace is pinned. */
  readonly dir: string;
  readonly dataPath: LocalDataPath;
  readonly bridge: string;
}

/** Interface indexes, each in its own namespace. */
export interface MeshDevices {
  readonly host: number;
  readonly ingress: number;
  readonly vxlan: number;
}

/** Derived from link-local addresses, so they cannot collide with a node's or a container's MAC. */
const VETH_MAC = { host: "02:42:a9:fe:07:01", ingress: "02:42:a9:fe:07:02" } as const;

export class MeshKernel {
  readonly #options: MeshKernelOptions;
  readonly #space: NamespaceClient;
  readonly #path: string;
  readonly #veths: MeshVeths;
  /** The applied plan and its interfaces. Undefined if the mesh is not built. */
  #built: { readonly plan: MeshPlan; readonly devices: MeshDevices } | undefined;
  /** The entries for other nodes that were written to the kernel. */
  #entries: ReadonlyMap<string, MeshEntry> = new Map();
  /** Whether the kernel accepted the timeout for unanswered connections. */
  #hasSynTimeout = false;

  constructor(options: MeshKernelOptions) {
    this.#options = options;
    this.#path = join(options.dir, "ingress");
    this.#space = new NamespaceClient({ worker: options.worker, path: this.#path });
    this.#veths = new MeshVeths(this.#space);
  }

  get isBuilt(): boolean {
    return this.#built !== undefined;
  }

  /** Returns the local end of the tunnel to other nodes, or undefined if the mesh is not built. */
  tunnel(): Tunnel | undefined {
    if (this.#built === undefined) return undefined;
    const { plan } = this.#built;
    return { path: this.#path, device: MESH.vxlan, address: plan.self.address.v4, mtu: this.#mtuOf(plan) };
  }

  /** Resolves once the kernel matches the plan. */
  async follow(plan: MeshPlan): Promise<void> {
    const built = this.#built;
    if (built === undefined || !sameFrame(built.plan, plan)) {
      await this.#build(plan);
      return;
    }
    try {
      await this.#change(built, plan);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      // Something was removed externally. Rebuild everything, which throws if the kernel rejects that too.
      await this.#build(plan);
    }
  }

  /** Returns a description of each repair. With `keepsUnknown`, the veths of tasks that the plan lacks stay. */
  async repair(plan: MeshPlan, { keepsUnknown }: { readonly keepsUnknown: boolean }): Promise<string[]> {
    const built = this.#built;
    if (built === undefined) {
      await this.#build(plan);
      return ["the mesh"];
    }
    const mtu = this.#mtuOf(plan);
    const found = existsSync(this.#path) ? await this.#drift(built.devices, plan) : ["the ingress namespace"];
    if (found.length > 0) await this.#build(plan);
    const isLocal = (address: AddressPair): boolean => !this.#isElsewhere(plan, address);
    const known = new Set(plan.addresses.map(({ v4 }) => v4));
    const isKnown = ({ v4 }: AddressPair): boolean => keepsUnknown || known.has(v4);
    return [...found, ...(await this.#veths.repair({ mtu, isLocal, isKnown }))];
  }

  async plug(veth: MeshVeth & { readonly pid: number }): Promise<void> {
    const built = this.#built;
    if (built === undefined) throw unavailable("the routing mesh is not ready on this node");
    await this.#veths.plug(veth, this.#mtuOf(built.plan));
    await this.#writeEntries(built.devices, this.#wanted(built.plan));
  }

  async unplug(name: string): Promise<void> {
    await this.#veths.unplug(name);
    const built = this.#built;
    if (built !== undefined) await this.#writeEntries(built.devices, this.#wanted(built.plan));
  }

  /** Removes all kernel state of the mesh. */
  async remove(): Promise<void> {
    const plan = this.#built?.plan;
    this.#built = undefined;
    this.#entries = new Map();
    this.#veths.forget();
    await this.#space.nft("host", dropTable(HOST_TABLE));
    if (plan !== undefined) await this.#forgetFlows({ from: plan, to: { ...plan, ports: [] } });
    await this.#space.drop("host", [rtnetlink.deleteLink(MESH.hostDevice)]);
    // A released namespace's links are destroyed asynchronously, and the VNI could not be reused until then.
    if (existsSync(this.#path) && !(await this.#space.open()))
      await this.#space.drop("ingress", [rtnetlink.deleteLink(MESH.vxlan)]);
    await this.#space.close();
  }

  async #build(plan: MeshPlan): Promise<void> {
    this.#built = undefined;
    await this.#space.open();
    const devices = await this.#ensureDevices(plan);
    await this.#space.set("host", hostSettings());
    await this.#space.set("ingress", ingressSettings());
    const constants = constantsOf(plan, devices);
    await this.#refuseForeignRoutes(constants, devices);
    for (const where of ["host", "ingress"] as const) {
      const { links, addresses, routes, neighbours, rules } = constants[where];
      await this.#space.route(where, links.map(rtnetlink.setUp));
      await this.#space.ensure(where, addresses.map(rtnetlink.addAddress));
      await this.#space.route(where, neighbours.map(rtnetlinkNeighbours.putNeighbour));
      await this.#space.route(where, routes.map(rtnetlinkRouting.putRoute));
      await this.#space.ensure(where, rules.map(rtnetlinkRouting.addRule));
    }
    await this.#veths.adopt();
    await this.#veths.resize(this.#mtuOf(plan));
    this.#entries = await readKernelEntries(this.#space, devices.vxlan);
    await this.#writeEntries(devices, this.#wanted(plan));
    await this.#space.nft("ingress", ingressMessages({ plan, devices }, this.#veths.all));
    const host = this.#hostOptions(plan, devices);
    await this.#space.nft("host", hostMessages(host));
    const timeout = this.#space.nft("host", synTimeoutMessages(HOST_TABLE, [hostSynTimeoutRule(host)]));
    this.#hasSynTimeout = (await timeout.then(() => true, unlessErrno("ENOENT", "EOPNOTSUPP"))) ?? false;
    this.#built = { plan, devices };
    await this.#forgetFlows({ to: plan });
  }

  /** Adds routes before traffic goes to new tasks, and stops traffic to old tasks before removing their routes. */
  async #change(built: { readonly plan: MeshPlan; readonly devices: MeshDevices }, plan: MeshPlan): Promise<void> {
    const wanted = this.#wanted(plan);
    await this.#writeEntries(built.devices, new Map([...this.#entries, ...wanted]));
    const messages = [...setMessages(built.plan, plan), ...portMessages({ from: built.plan.ports, to: plan.ports })];
    await this.#space.nft("host", messages);
    await this.#writeEntries(built.devices, wanted);
    this.#built = { plan, devices: built.devices };
    await this.#forgetFlows({ from: built.plan, to: plan });
  }

  #forgetFlows(change: { readonly from?: MeshPlan; readonly to: MeshPlan }): Promise<void> {
    return deleteFlows(this.#options.worker, changedProtocols(change), (connections, own) =>
      staleFlows(connections, { plan: change.to, own }),
    );
  }

  #hostOptions(plan: MeshPlan, devices: MeshDevices): HostOptions {
    const { dataPath, bridge } = this.#options;
    return { plan, device: devices.host, dataPathAddr: dataPath.addr, dataPathPort: dataPath.port, bridge };
  }

  async #drift(devices: MeshDevices, plan: MeshPlan): Promise<string[]> {
    return meshDrift(this.#space, {
      plan,
      devices,
      constants: constantsOf(plan, devices),
      host: this.#hostOptions(plan, devices),
      hasSynTimeout: this.#hasSynTimeout,
      entries: this.#wanted(plan),
      local: this.#veths.all,
      mtu: this.#mtuOf(plan),
      vxlan: await this.#vxlanOf(plan),
    });
  }

  /**
   * Returns the entries for other nodes and their tasks. A local task keeps its address until a remote one serves it.
   */
  #wanted(plan: MeshPlan): ReadonlyMap<string, MeshEntry> {
    const here = new Set(this.#veths.addresses.map(({ v4 }) => v4));
    const remotes = plan.remotes.filter(({ address, serving }) => serving || !here.has(address.v4));
    return entriesOf({ ...plan, remotes });
  }

  /** Whether a remote task has taken over the address of a local task that is about to stop. */
  #isElsewhere(plan: MeshPlan, address: AddressPair): boolean {
    return plan.remotes.some((each) => each.serving && each.address.v4 === address.v4);
  }

  async #writeEntries(devices: MeshDevices, wanted: ReadonlyMap<string, MeshEntry>): Promise<void> {
    const { gone, added } = entryChanges(this.#entries, wanted);
    const known = new Map(this.#entries);
    for (const entry of gone) known.delete(entryText(entry));
    // The kernel's state is unknown until this finishes. After a failure entries are added again, which is harmless.
    this.#entries = known;
    await this.#space.drop(
      "ingress",
      gone.map((entry) => removing(entry, devices.vxlan)),
    );
    await this.#space.route(
      "ingress",
      added.map((entry) => adding(entry, devices.vxlan)),
    );
    this.#entries = wanted;
  }

  async #ensureDevices(plan: MeshPlan): Promise<MeshDevices> {
    const mtu = this.#mtuOf(plan);
    let outside = await this.#links("host");
    let inside = await this.#links("ingress");
    if (outside.get(MESH.hostDevice)?.kind !== "veth" || inside.get(MESH.ingressDevice)?.kind !== "veth") {
      await this.#space.drop("host", [rtnetlink.deleteLink(MESH.hostDevice)]);
      await this.#space.drop("ingress", [rtnetlink.deleteLink(MESH.ingressDevice)]);
      const here = { name: MESH.ingressDevice, mac: VETH_MAC.ingress };
      const there = { name: MESH.hostDevice, mac: VETH_MAC.host, pid: process.pid };
      await this.#space.route("ingress", [rtnetlinkLinks.makeVethPair({ mtu, here, there })]);
    }
    const wanted = await this.#vxlanOf(plan);
    const known = await findVxlanDevice(this.#space, MESH.vxlan);
    const isThere = await adoptVxlanDevice(this.#space, known, wanted);
    if (!isThere) {
      if (known !== undefined) await this.#space.nft("ingress", pauseMessages());
      await this.#space.drop("ingress", [rtnetlink.deleteLink(MESH.vxlan)]);
      const tunnel = tunnelPath(this.#options.dir);
      await createVxlanDevice(this.#space, { network: "ingress", tunnel, name: MESH.vxlan, mtu, ...wanted });
    }
    outside = await this.#links("host");
    inside = await this.#links("ingress");
    const devices = {
      host: outside.get(MESH.hostDevice)?.index ?? missing(MESH.hostDevice),
      ingress: inside.get(MESH.ingressDevice)?.index ?? missing(MESH.ingressDevice),
      vxlan: inside.get(MESH.vxlan)?.index ?? missing(MESH.vxlan),
    };
    const { worker, dataPath } = this.#options;
    if (!isThere && !wanted.isTunnelled)
      await disableGroOnVethUplink({ worker, path: this.#path, index: devices.vxlan, addr: dataPath.addr });
    await this.#space.route("host", [rtnetlinkLinks.setMtu({ index: devices.host, mtu })]);
    await this.#space.route(
      "ingress",
      [devices.ingress, devices.vxlan].map((each) => rtnetlinkLinks.setMtu({ index: each, mtu })),
    );
    return devices;
  }

  async #links(where: "host" | "ingress"): Promise<ReadonlyMap<string, rtnetlink.Link>> {
    const links = rtnetlink.linksOf(await this.#space.list(where, rtnetlink.dumpLinks()));
    return new Map(links.map((link) => [link.name, link]));
  }

  /** Fails rather than silently taking the ingress subnet away from another host interface. */
  async #refuseForeignRoutes(constants: MeshConstants, devices: MeshDevices): Promise<void> {
    for (const { to } of constants.host.routes) {
      const family = to.includes(":") ? rtnetlink.AF.INET6 : rtnetlink.AF.INET;
      const routes = rtnetlinkRouting.routesOf(await this.#space.list("host", rtnetlinkRouting.dumpRoutes(family)));
      const foreign = routes.find(
        (route) => route.to === to && route.table === rtnetlinkRouting.MAIN_TABLE && route.index !== devices.host,
      );
      if (foreign === undefined) continue;
      throw preconditionError(
        `ingress network subnet ${to} conflicts with a route on this host; remove that route, or choose another subnet for the ingress network`,
      );
    }
  }

  #mtuOf(plan: MeshPlan): number {
    if (plan.mtu > 0) return plan.mtu;
    const { addr, mtu } = this.#options.dataPath;
    return mtu - vxlanOverhead(addr);
  }

  async #vxlanOf(plan: MeshPlan): Promise<VxlanSettings> {
    return { vni: plan.vni, mac: plan.self.mac, ...(await underlaySettings(this.#options, plan)) };
  }
}

/** Whether the plans differ only in tasks, ports and other nodes. */
function sameFrame(a: MeshPlan, b: MeshPlan): boolean {
  const frame = ({ self, subnets, mtu, vni, isIsolated, encrypted }: MeshPlan): string =>
    JSON.stringify([self, subnets, mtu, vni, isIsolated, encrypted]);
  return frame(a) === frame(b);
}

function adding(entry: MeshEntry, index: number): Message {
  switch (entry.kind) {
    case "forward":
      return rtnetlinkNeighbours.putForward({ index, mac: entry.mac, underlay: entry.underlay });
    case "neighbour":
      return rtnetlinkNeighbours.putNeighbour({ index, address: entry.address, mac: entry.mac });
    case "route":
      return rtnetlinkRouting.putRoute({ to: cidr(entry.to), via: entry.via, index, onlink: true });
  }
}

function removing(entry: MeshEntry, index: number): Message {
  switch (entry.kind) {
    case "forward":
      return rtnetlinkNeighbours.deleteForward({ index, mac: entry.mac, underlay: entry.underlay });
    case "neighbour":
      return rtnetlinkNeighbours.deleteNeighbour({ index, address: entry.address, mac: entry.mac });
    case "route":
      return rtnetlinkRouting.deleteRoute({ to: cidr(entry.to), via: entry.via, index });
  }
}

function cidr(address: string): string {
  return `${address}/${address.includes(":") ? 128 : 32}`;
}

function missing(name: string): never {
  throw unavailable(`network interface ${name} was deleted while it was being created; retrying`);
}
