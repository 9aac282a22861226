// The networks of people's containers, put together. They begin with their first use, so that a machine that runs tasks alone has nothing
// of them, and from then on last until it is rebooted, whatever clusters it joins and leaves.

import { existsSync, mkdirSync } from "node:fs";
import { errorText } from "../../../proto/base/errors.ts";
import { NetworkPlace } from "../../../proto/gen/containers.ts";
import type { OwnPort } from "../../../proto/model/own-ports.ts";
import type { NodeNetwork } from "../bridge/node-network.ts";
import { TABLES } from "../bridge/rules.ts";
import { MeshSpace } from "../mesh/mesh-space.ts";
import { bare } from "../names/dns-names.ts";
import { Resolvers, type ResolversOptions } from "../names/resolvers.ts";
import type { NodeNetworks } from "../node-networks.ts";
import type { ContainerWires, Reservation } from "../request.ts";
import { watchRules } from "../rules-watch.ts";
import { Catalog } from "./catalog.ts";
import { ClusterPlaces } from "./cluster.ts";
import { UNCONNECTED, heldConnections, taskConnections } from "./connections.ts";
import { Firewall } from "./firewall.ts";
import { Holdings } from "./holdings.ts";
import { HostPorts } from "./host-ports.ts";
import { Members, waysOut } from "./members.ts";
import { BRIDGE, HOST, NONE } from "./network.ts";
import { Places } from "./places.ts";
import { MACHINE_TABLES } from "./rules.ts";
import type { Connections, EngineNetworks, NamedNetwork } from "./types.ts";
import { Veths } from "./veths.ts";
import { Wires, isShared, publishedBy } from "./wires.ts";

export interface MachineNetworksOptions extends Omit<ResolversOptions, "worker"> {
  /** Of the networks. */
  readonly dir: string;
  /** Of what running containers have. That it exists tells the next daemon that the networks have begun. */
  readonly runDir: string;
  readonly bridge: NodeNetwork;
  readonly node: NodeNetworks;
  /** Those that the cluster needs, while this machine is in one. */
  readonly ownPorts: () => readonly OwnPort[];
}

export type NetworkCatalog = Pick<Catalog, "list" | "get" | "create" | "remove">;

/** How often kernel and leader are compared with what should be. */
const CHECK_MS = 10_000;

export class MachineNetworks implements EngineNetworks {
  readonly #options: MachineNetworksOptions;
  readonly #members = new Members();
  readonly #firewall: Firewall;
  readonly #catalog: Catalog;
  readonly #cluster: ClusterPlaces;
  readonly #places: Places;
  readonly #ports: HostPorts;
  readonly #resolvers: Resolvers;
  readonly #holdings: Holdings;
  #started: Promise<void> | undefined;
  /** Ends the checks. */
  #life: AbortSignal = new AbortController().signal;

  constructor(options: MachineNetworksOptions) {
    this.#options = options;
    const { claims, counters, worker } = options.bridge;
    const space = new MeshSpace({ worker, path: "" });
    this.#firewall = new Firewall(space, counters, (ports) => options.bridge.redirectFlows(ports));
    const parts = { ...options, members: this.#members, firewall: this.#firewall, veths: new Veths(space) };
    this.#catalog = new Catalog({ ...parts, others: () => options.node.networks.values() });
    this.#cluster = new ClusterPlaces(options);
    this.#places = new Places({ ...parts, catalog: this.#catalog, cluster: this.#cluster });
    const addressOf = (id: string): string | undefined =>
      waysOut(this.#holdings.all.get(id)?.members ?? [])[0]?.address;
    this.#ports = new HostPorts({ ...options, claims, addressOf });
    this.#resolvers = new Resolvers({ ...options, worker });
    const wires = new Wires({ ...parts, resolvers: this.#resolvers });
    this.#holdings = new Holdings({ ...options, dir: options.runDir, places: this.#places, ports: this.#ports, wires });
  }

  /** Takes up what an earlier daemon left, and keeps it in order until the signal aborts. To be called before the node's networks start. */
  async open(signal: AbortSignal): Promise<void> {
    this.#life = signal;
    this.#catalog.load();
    this.#holdings.load();
    for (const holding of this.#holdings.all.values()) {
      for (const member of holding.members) this.#members.put(member);
      for (const member of holding.members.filter(isShared)) this.#cluster.adopt(member);
      this.#firewall.adopt(holding.id, publishedBy(holding));
      await this.#ports.keep(holding.id, holding.ports);
    }
    if (existsSync(this.#options.runDir) || this.#catalog.list().length > 0)
      await this.#start().catch((error: unknown) => this.#warn(error));
    this.#options.node.listen({
      onTable: () => void this.#cluster.compare(signal).catch((error: unknown) => this.#warn(error)),
      onLeave: (until) => this.#holdings.leaveCluster(until),
    });
    void this.#keepChecking(signal);
  }

  async catalog(): Promise<NetworkCatalog> {
    await this.#start();
    return this.#catalog;
  }

  async resolve(ref: string, signal: AbortSignal): Promise<NamedNetwork> {
    await this.#start();
    return (await this.#places.find(NetworkPlace.create({ network: ref }), signal)).network;
  }

  async check(places: readonly NetworkPlace[], signal: AbortSignal): Promise<readonly NetworkPlace[]> {
    await this.#start();
    return (await this.#places.check(places, signal)).map(({ network, place }) => ({ ...place, network: network.id }));
  }

  nameOf(networkId: string): string | undefined {
    return this.#known(networkId)?.name;
  }

  driverOf(networkId: string): string | undefined {
    return this.#known(networkId)?.driver;
  }

  #known(networkId: string): { readonly name: string; readonly driver: string } | undefined {
    const own = [BRIDGE, HOST, NONE].find(({ id }) => id === networkId) ?? this.#catalog.get(networkId);
    return own?.spec ?? this.#options.node.networks.get(networkId);
  }

  async reserve({ containerId, network }: Omit<ContainerWires, "pid">, signal: AbortSignal): Promise<Reservation> {
    await this.#start();
    return this.#holdings.reserve(containerId, network, signal);
  }

  attach(wires: ContainerWires, signal: AbortSignal): Promise<void> {
    return this.#holdings.attach(wires, signal);
  }

  resume({ containerId }: ContainerWires, signal: AbortSignal): Promise<void> {
    return this.#holdings.resume(containerId, signal);
  }

  change(wires: ContainerWires, signal: AbortSignal): Promise<Reservation> {
    return this.#holdings.change(wires, signal);
  }

  /** No other container could take its clients: they are served until its end. */
  withdraw(): Promise<void> {
    return Promise.resolve();
  }

  detach(containerId: string, signal: AbortSignal): Promise<void> {
    return this.#holdings.detach(containerId, signal);
  }

  async reconcile(containerIds: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    for (const id of [...this.#holdings.all.keys()]) if (!containerIds.has(id)) await this.detach(id, signal);
  }

  connectionsOf(containerId: string): Connections {
    const holding = this.#holdings.all.get(containerId);
    if (holding !== undefined) return heldConnections(holding);
    const task = this.#options.node.taskWires(containerId);
    return task === undefined ? UNCONNECTED : taskConnections(containerId, task);
  }

  /** The address that "host-gateway" stands for. */
  async hostGateway(): Promise<string> {
    return (await this.catalog()).get(BRIDGE.id)?.ipam[0]?.gateway ?? "";
  }

  /** Once; the next use tries again what failed. */
  #start(): Promise<void> {
    return (this.#started ??= this.#begin(this.#life).catch((error: unknown) => {
      this.#started = undefined;
      throw error;
    }));
  }

  async #begin(signal: AbortSignal): Promise<void> {
    const { bridge, clock, runDir } = this.#options;
    mkdirSync(runDir, { recursive: true, mode: 0o700 });
    bridge.host({
      addresses: () => this.#members.on(BRIDGE.id).flatMap(({ addresses }) => addresses.map(bare)),
      subnets: () => this.#catalog.custom().flatMap(({ subnets }) => subnets),
    });
    await bridge.start(signal);
    await this.#catalog.start(signal);
    const mend = (): Promise<void> => bridge.mend().then(() => this.#catalog.mend(signal));
    const stop = watchRules({ worker: bridge.worker, clock, mend, tables: [TABLES.v4, MACHINE_TABLES.v4] });
    signal.addEventListener("abort", stop, { once: true });
  }

  async #keepChecking(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) await this.#checkLater(signal).catch((error: unknown) => this.#warn(error));
  }

  async #checkLater(signal: AbortSignal): Promise<void> {
    await this.#options.clock.sleep(CHECK_MS, signal);
    await this.#cluster.compare(signal);
    if (this.#started === undefined) return;
    await this.#started;
    await this.#catalog.mend(signal);
    await this.#resolvers.repair();
  }

  #warn(error: unknown): void {
    if (!this.#life.aborted)
      this.#options.logger.warn("this machine's networks could not be checked", { error: errorText(error) });
  }
}
