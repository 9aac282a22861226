// Networking for standalone containers. It starts on first use, so a host that only runs tasks has none of its state,
// and then lasts until reboot, even if the node joins or leaves a cluster.

import { existsSync, mkdirSync } from "node:fs";
import { errorText } from "../../../proto/base/errors.ts";
import { stripPrefixLength } from "../../../proto/base/ip.ts";
import { NetworkPlace } from "../../../proto/gen/containers.ts";
import type { AddressPool } from "../../../proto/gen/specs.ts";
import type { ReservedPort } from "../../../proto/model/network/reserved-ports.ts";
import type { DefaultBridge } from "../bridge/default-bridge.ts";
import { TABLES } from "../bridge/rules.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";
import { Resolvers, type ResolversOptions } from "../dns/resolvers.ts";
import type { ClusterNetworks } from "../cluster-networks.ts";
import type { NetworkAttachRequest, Reservation } from "../request.ts";
import { watchRules } from "../rules-watch.ts";
import { Catalog } from "./catalog.ts";
import { ClusterAttachments } from "./cluster-attachments.ts";
import { UNCONNECTED, standaloneConnections, taskConnections } from "./connections.ts";
import { Firewall } from "./firewall.ts";
import { NetworkAllocations } from "./allocations.ts";
import { HostPorts } from "./host-ports.ts";
import { Members, defaultRoutesOf } from "./members.ts";
import { BRIDGE, HOST, NONE, bridgeOf } from "./network.ts";
import { LocalAttachments } from "./attachments.ts";
import { LOCAL_TABLES } from "./rules.ts";
import type { Connections, NamedNetwork } from "./types.ts";
import { Veths } from "./veths.ts";
import { Sandboxes, isClusterScoped, publishedBy } from "./sandboxes.ts";

export interface LocalNetworksOptions extends Omit<ResolversOptions, "worker"> {
  /** Where networks are stored. */
  readonly dir: string;
  /**
   * Where the state of running containers is stored. Its existence tells the next daemon that networking was started.
   */
  readonly runDir: string;
  /** The pools from `--default-address-pool`. */
  readonly pools: readonly AddressPool[];
  readonly bridge: DefaultBridge;
  readonly node: ClusterNetworks;
  /** Returns the ports reserved for the cluster while this host is in one. */
  readonly ownPorts: () => readonly ReservedPort[];
}

export type NetworkCatalog = Pick<Catalog, "list" | "get" | "create" | "remove">;

/** Interval between checks of the kernel and the leader's table against the desired state. */
const CHECK_MS = 10_000;

/**
 * A container is attached to exactly the `places` in its request.
 * Networks are referenced by ID or by name, and a name also finds a network that was recreated. In mode
 * "container:<id>", that container must already be attached.
 */
export class LocalNetworks {
  readonly #options: LocalNetworksOptions;
  readonly #members = new Members();
  readonly #firewall: Firewall;
  readonly #catalog: Catalog;
  readonly #cluster: ClusterAttachments;
  readonly #attachments: LocalAttachments;
  readonly #ports: HostPorts;
  readonly #resolvers: Resolvers;
  readonly #holdings: NetworkAllocations;
  #started: Promise<void> | undefined;
  /** Stops the checks when aborted. */
  #life: AbortSignal = new AbortController().signal;

  constructor(options: LocalNetworksOptions) {
    this.#options = options;
    const { claims, worker } = options.bridge;
    const space = new NamespaceClient({ worker, path: "" });
    this.#firewall = new Firewall(space, options.bridge);
    const deps = { ...options, members: this.#members, firewall: this.#firewall, veths: new Veths(space) };
    this.#catalog = new Catalog({ ...deps, others: () => options.node.networks.values() });
    this.#cluster = new ClusterAttachments(options);
    this.#attachments = new LocalAttachments({ ...deps, catalog: this.#catalog, cluster: this.#cluster });
    const addressOf = (id: string): string | undefined =>
      defaultRoutesOf(this.#holdings.all.get(id)?.members ?? [])[0]?.address;
    this.#ports = new HostPorts({ ...options, claims, addressOf });
    this.#resolvers = new Resolvers({ ...options, worker });
    const sandboxes = new Sandboxes({ ...deps, resolvers: this.#resolvers });
    this.#holdings = new NetworkAllocations({
      ...options,
      dir: options.runDir,
      attachments: this.#attachments,
      ports: this.#ports,
      sandboxes,
    });
  }

  /**
   * Adopts the previous daemon's state and maintains it until the signal aborts. Call it before the cluster networks
   * start.
   */
  async open(signal: AbortSignal): Promise<void> {
    this.#life = signal;
    this.#catalog.load();
    this.#holdings.load();
    for (const holding of this.#holdings.all.values()) {
      for (const member of holding.members) this.#members.put(member);
      for (const member of holding.members.filter(isClusterScoped)) this.#cluster.adopt(member);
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

  /**
   * Accepts an ID, name or ID prefix, and "default" for "bridge". Throws NotFound, or PermissionDenied if the network
   * is not attachable.
   */
  async resolve(ref: string, signal: AbortSignal): Promise<NamedNetwork> {
    await this.#start();
    return (await this.#attachments.find(NetworkPlace.create({ network: ref }), signal)).network;
  }

  /**
   * Returns the attachments with their network IDs. Throws like `resolve`, and InvalidArgument for invalid settings.
   */
  async check(attachments: readonly NetworkPlace[], signal: AbortSignal): Promise<readonly NetworkPlace[]> {
    await this.#start();
    return (await this.#attachments.check(attachments, signal)).map(({ network, place: attachment }) => ({
      ...attachment,
      network: network.id,
    }));
  }

  /** Returns undefined if this host does not currently know the network. */
  nameOf(networkId: string): string | undefined {
    return this.#known(networkId)?.name;
  }

  driverOf(networkId: string): string | undefined {
    return this.#known(networkId)?.driver;
  }

  #known(networkId: string): { readonly name: string; readonly driver: string } | undefined {
    const predefined = [BRIDGE, HOST, NONE].find(({ id }) => id === networkId);
    return predefined?.spec ?? this.#options.node.networks.get(networkId) ?? this.#catalog.get(networkId)?.spec;
  }

  async reserve(
    { containerId, network }: Omit<NetworkAttachRequest, "pid">,
    signal: AbortSignal,
  ): Promise<Reservation> {
    await this.#start();
    return this.#holdings.reserve(containerId, network, signal);
  }

  attach(request: NetworkAttachRequest, signal: AbortSignal): Promise<void> {
    return this.#holdings.attach(request, signal);
  }

  /** Adopts a container that a previous daemon attached. */
  resume({ containerId }: NetworkAttachRequest, signal: AbortSignal): Promise<void> {
    return this.#holdings.resume(containerId, signal);
  }

  /** Changes a running container's attachments or name. Rolls back on failure. */
  change(request: NetworkAttachRequest, signal: AbortSignal): Promise<Reservation> {
    return this.#holdings.change(request, signal);
  }

  /** Does nothing. No other container could take over the clients, so they are served until it exits. */
  withdraw(): Promise<void> {
    return Promise.resolve();
  }

  detach(containerId: string, signal: AbortSignal): Promise<void> {
    return this.#holdings.detach(containerId, signal);
  }

  /** Releases the resources of all other standalone containers. Tasks are not affected. */
  async reconcile(containerIds: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    for (const id of [...this.#holdings.all.keys()]) if (!containerIds.has(id)) await this.detach(id, signal);
  }

  /** Also works for task containers. Empty if the container is not running. */
  connectionsOf(containerId: string): Connections {
    const holding = this.#holdings.all.get(containerId);
    if (holding !== undefined) return standaloneConnections(holding);
    const task = this.#options.node.taskNetworkState(containerId);
    return task === undefined ? UNCONNECTED : taskConnections(containerId, task);
  }

  /** Returns a standalone container's addresses (CIDR), including the one that only gives it external access. */
  addressesOf(containerId: string): readonly string[] {
    return this.#holdings.all.get(containerId)?.members.flatMap(({ addresses }) => addresses) ?? [];
  }

  /** Returns the address that "host-gateway" resolves to. */
  async hostGateway(): Promise<string> {
    return (await this.catalog()).get(BRIDGE.id)?.ipam[0]?.gateway ?? "";
  }

  /** Starts once. After a failure, the next use retries. */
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
      addresses: () => this.#members.on(BRIDGE.id).flatMap(({ addresses }) => addresses.map(stripPrefixLength)),
      subnets: () => this.#catalog.custom().flatMap(({ subnets }) => subnets),
      bridges: () => this.#catalog.custom().map(bridgeOf),
    });
    await bridge.start(signal);
    await this.#catalog.start(signal);
    const repair = (): Promise<void> => bridge.repair().then(() => this.#catalog.repair(signal));
    const stop = watchRules({ worker: bridge.worker, clock, repair, tables: [TABLES.v4, LOCAL_TABLES.v4] });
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
    await this.#catalog.repair(signal);
    await this.#resolvers.repair();
  }

  #warn(error: unknown): void {
    if (!this.#life.aborted) this.#options.logger.warn("failed to check local networks", { error: errorText(error) });
  }
}
