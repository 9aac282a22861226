// Networking for tasks on one node: the default bridge, which provides external access, and the components that apply
// the leader's network table. Changes are serialized. After a restart, a container's attachments are recovered from its
// task and the kernel.

import type { NetworkComponent, NetworkSandbox, NetworkTable, Resolver } from "./component.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { type SwarmError, unavailable } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { Notifier } from "../../proto/base/notifier.ts";
import { Semaphore } from "../../proto/base/semaphore.ts";
import type { PathReport, ProtectionInUse } from "../../proto/gen/dispatcher.ts";
import type { DataPath } from "../../proto/gen/objects.ts";
import type { NetworkEntry, NetworkTableMessage, NodeEntry } from "../../proto/gen/networks.ts";
import type { ProbeOpen, StreamFrame } from "../../proto/gen/streams.ts";
import type { TunnelSupport } from "../../proto/gen/tunnel.ts";
import type { AttachmentClient } from "../../proto/model/network/attachment-client.ts";
import { type ReservedPort, reservedPorts } from "../../proto/model/network/reserved-ports.ts";
import type { NodeAddress } from "./path/data-path.ts";
import { type Naming, chooseNaming, findNaming, withNames } from "./device/interface-names.ts";
import { beginListing } from "./device/listed-route.ts";
import { NamespaceClient } from "./mesh/namespace-client.ts";
import type { DefaultBridge } from "./bridge/default-bridge.ts";
import type { PortUser } from "./bridge/shared-ports.ts";
import { NetworkDiagnostics, type DiagnosedNode } from "./path/diagnostics.ts";
import type { NetworkAttachRequest, NetworkRequest, Reservation, TaskNetworkState } from "./request.ts";
import { NetworkComponents } from "./components.ts";
import { startRepairs } from "./repairs.ts";
import { ProtectionFile, mayChangeProtection } from "./table/protection-file.ts";
import { TableFile } from "./table/table-file.ts";
import { NetworkTableCopy } from "./table/table.ts";
import { TableWaiters } from "./table/table-waiters.ts";
import { addressesOf, composeRoutingOf, isBridged, isForwarder, namespaceOf } from "./task-mode.ts";
import type { KeyCopy } from "./tunnel/keys.ts";
import type { WireguardTunnel } from "./tunnel/tunnel.ts";
import { type WithdrawTask, Withdrawals } from "./withdrawals.ts";
import { redirectToOwnName } from "./named-listeners.ts";

export interface ClusterNetworksOptions {
  /** `<state>/network`. */
  readonly dir: string;
  /** Private to this daemon and cleared by a reboot. */
  readonly runDir: string;
  readonly bridge: DefaultBridge;
  /** If absent, the node reports no support for encrypted networks. */
  readonly tunnel?: WireguardTunnel;
  /** Creates the components once the table has this node's data path and ingress addresses. */
  readonly components: (self: NodeEntry) => readonly NetworkComponent[];
  /** Called after the components have applied a table from the leader. */
  readonly onApplied?: (table: NetworkTableCopy) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface ClusterListener {
  /** Called when a complete table arrives, as at the start of a session. */
  onTable(): void;
  onLeave(signal: AbortSignal): Promise<void>;
}

/**
 * A grace period for packets in flight when the last node confirmed, and for clients that track a service's tasks
 * themselves.
 */
const DRAIN_MS = 200;

export class ClusterNetworks {
  readonly protectionFile: ProtectionFile;
  readonly #options: ClusterNetworksOptions;
  readonly #file: TableFile;
  #table: NetworkTableCopy = new NetworkTableCopy();
  /** Serializes changes. */
  readonly #turn: Semaphore = new Semaphore(1);
  /** Running tasks by container ID. */
  readonly #running: Map<string, Pick<TaskNetworkState, "namespace" | "pid">> = new Map();
  /** IDs of containers that can receive traffic through published ports or networks. */
  readonly #reachable: Set<string> = new Set();
  readonly #waiters: TableWaiters;
  readonly #components: NetworkComponents;
  readonly #withdrawals: Withdrawals;
  /** Reports `programPorts` to the leader. */
  #reportPorts: (() => Promise<void>) | undefined;
  #leader: AttachmentClient | undefined;
  #listener: ClusterListener | undefined;
  #nodeId: string | undefined;
  #listenAddr = "";
  #address: NodeAddress = { advertised: "", dataPathAddr: "" };
  #stopRepairs: () => void = () => undefined;
  readonly #survey: NetworkDiagnostics;

  constructor(options: ClusterNetworksOptions) {
    this.#options = options;
    const { bridge, clock, logger } = options;
    const node = (): DiagnosedNode => ({
      id: this.#nodeId,
      address: this.#address,
      self: this.#components.self,
      table: this.#table,
      components: this.#components.all,
    });
    this.#survey = new NetworkDiagnostics({ ...options, worker: bridge.worker, node, lock: this.#turn });
    this.#components = new NetworkComponents({ make: options.components, table: () => this.#table, logger });
    this.#file = new TableFile(options);
    this.protectionFile = new ProtectionFile(options);
    this.#waiters = new TableWaiters(clock);
    this.#withdrawals = new Withdrawals(clock);
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.#options.bridge.start(signal);
    this.#stopRepairs = startRepairs(this.#options, (until) => this.#repair(until));
  }

  /** Restores the saved network table. `listenAddr` is the host:port that the node listens on as a manager. */
  async join(
    self: NodeAddress & { readonly nodeId: string; readonly listenAddr: string; readonly keyCopy?: KeyCopy },
    signal: AbortSignal,
  ): Promise<void> {
    this.#options.tunnel?.useKeyCopy(self.keyCopy);
    this.#nodeId = self.nodeId;
    this.#listenAddr = self.listenAddr;
    this.#address = self;
    if (this.#file.isOutdated()) {
      this.#options.logger.warn(
        "the saved network table is outdated; networks stay as they are until a manager is reachable",
      );
      return;
    }
    const saved = await this.#file.read();
    if (saved !== undefined) await this.take(saved, signal);
  }

  /** Describes this node's data path and the subnets that networks must not overlap. Undefined outside a cluster. */
  dataPath(): Promise<DataPath | undefined> {
    return this.#survey.dataPath();
  }

  /** Undefined outside a cluster. */
  async tunnelSupport(): Promise<TunnelSupport | undefined> {
    return this.#nodeId === undefined ? undefined : this.#options.tunnel?.support(this.#address);
  }

  /** Throws if this host cannot run a tunnel on the port. Call it outside a cluster. */
  async tryTunnel(port: number, signal: AbortSignal): Promise<void> {
    await this.#options.tunnel?.tryOut(port, signal);
  }

  get descriptionChanged(): Notifier | undefined {
    return this.#options.tunnel?.changed;
  }

  tunnelError(): string | undefined {
    return this.#options.tunnel?.error();
  }

  pathReport(): PathReport | undefined {
    return this.#survey.watch.report();
  }

  /**
   * Probes other nodes and answers their probes, as directed by a manager. Throws Unavailable if networking is not
   * ready.
   */
  probe(open: ProbeOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncIterable<StreamFrame> {
    return this.#survey.prober.run(open, input, signal);
  }

  /** Sets the links to the leader. They are undefined while no manager is connected. */
  connect(uplink: WithdrawTask | undefined, reportPorts?: () => Promise<void>, leader?: AttachmentClient): void {
    this.#withdrawals.connect(uplink);
    this.#leader = leader;
    this.#reportPorts = reportPorts;
  }

  /** Returns the published ports that host processes have bound, such as "22/tcp". */
  programPorts(): readonly string[] {
    return this.#components.all.flatMap((part) => part.programPorts?.() ?? []);
  }

  /** Resolves once new connections go to each port's user. Undefined ends the sharing of a port. */
  sharePorts(users: ReadonlyMap<string, PortUser | undefined>, signal: AbortSignal): Promise<void> {
    const { bridge } = this.#options;
    return this.#turn.run(async () => {
      await bridge.shared.set(users);
      await bridge.followShared([...users.keys()]);
      for (const part of this.#components.all) await part.followShared?.(this.#table);
    }, signal);
  }

  /**
   * Applies a message from the leader and returns the sequence number that the kernel and DNS now reflect. Returns
   * undefined if more messages must follow, or after a kernel error, which is logged and retried. Throws OutOfSequence.
   */
  async take(message: NetworkTableMessage, signal: AbortSignal): Promise<number | undefined> {
    return this.#turn.run(async () => {
      await this.#file.discardIfEncrypting(message, this.#table);
      const changes = this.#table.take(message);
      if (changes === undefined) return undefined;
      if (!this.#table.isFromDisk && mayChangeProtection(message, changes)) this.protectionFile.note(this.#table);
      if (changes.nodes.size > 0) this.#survey.measureSoon();
      const self = this.#table.nodes.get(this.#nodeId ?? "");
      // The kernel comes first, because task starts and stops wait for it.
      const followed = await this.#components.follow(self, changes, signal).finally(() => {
        if (!this.#table.isFromDisk) this.#file.note(this.#table, changes);
      });
      if (!this.#table.isFromDisk) this.#options.onApplied?.(this.#table);
      if (message.complete) this.#listener?.onTable();
      this.#waiters.notify();
      return followed ? this.#table.sequence : undefined;
    }, signal);
  }

  /**
   * Reserves the container's addresses and host ports until `detach`. Throws FailedPrecondition naming a port in use.
   */
  async reserve(
    request: { readonly containerId: string; readonly network: NetworkRequest },
    signal: AbortSignal,
  ): Promise<Reservation> {
    const { containerId, network } = request;
    const namespace = await this.#namespaceOf(network, signal);
    if (namespace !== "own") return { namespace, addresses: [], ports: [], hasNames: false };
    // Its DNS answers depend on its own entry, which can arrive after the task.
    if (network.hasDiscovery === true && network.networks.length > 0)
      await this.#waiters.until(
        () => this.#table.endpoints.get(network.taskId),
        "waiting for the task's DNS names",
        signal,
      );
    const bridged = isBridged(network, this.#table.networks)
      ? await this.#options.bridge.reserve({ taskId: containerId, ports: network.ports })
      : { addresses: [], ports: [] };
    this.#note(containerId, network);
    return { namespace, ports: bridged.ports, ...addressesOf(network, this.#table.networks, bridged.addresses) };
  }

  /** For a container that is already attached, this repairs its attachments. */
  async attach(request: NetworkAttachRequest, signal: AbortSignal): Promise<void> {
    const { containerId, network, pid } = request;
    if (!(await this.#enter(request, signal))) return;
    const ids = network.networks.map(({ networkId }) => networkId);
    await this.#admit(ids, signal);
    const { bridge, logger } = this.#options;
    if (network.hasDiscovery === true)
      await redirectToOwnName(
        { logger, worker: bridge.worker },
        request,
        addressesOf(network, this.#table.networks, []),
      );
    const isListed = composeRoutingOf(network, this.#table.networks).listsRouteOnEth0 === true;
    const space = new NamespaceClient({ worker: bridge.worker, path: "" });
    const needsBridge = isBridged(network, this.#table.networks);
    const isIsolated = this.#table.nodes.get(this.#nodeId ?? "")?.networkIsolation === true;
    const naming = chooseNaming(network, this.#table, isIsolated);
    if (network.networks.length === 0 || (naming === "bridge first" && !isForwarder(network))) {
      if (needsBridge) await bridge.attach(containerId, pid, signal);
      if (isListed) await beginListing(space, pid);
      await this.#attachNetworks(request, naming, signal);
      return;
    }
    // Programs list interfaces in the order of their creation, and many use the first address that they find.
    await this.#attachNetworks(request, naming, signal);
    if (!needsBridge) return;
    await bridge.attach(containerId, pid, signal, `eth${naming === "bridge first" ? 0 : network.networks.length}`);
    await this.#turn.run(async () => {
      // Any earlier, a repair could list the bridge's route before the mesh has copied it.
      if (isListed) await beginListing(space, pid);
      await this.#components.restoreRoutes(containerId, signal);
    }, signal);
  }

  /**
   * Adopts a container from a previous daemon. Waits for its networks until it is detached, because managers can be
   * down for any time. The default bridge restores its own state.
   */
  async resume(request: NetworkAttachRequest, signal: AbortSignal): Promise<void> {
    const ids = request.network.networks.map(({ networkId }) => networkId);
    const isReady = (): boolean => ids.length === 0 || this.#knows(ids);
    if (!(await this.#waiters.untilCancelled(request.containerId, isReady, signal))) return;
    if (!(await this.#enter(request, signal))) return;
    this.#note(request.containerId, request.network);
    await this.#attachNetworks(request, "as found", signal);
  }

  /** Resolves once no node routes new connections to the container, and no router has a request open to it. */
  async withdraw(containerId: string, signal: AbortSignal): Promise<void> {
    if (!this.#reachable.has(containerId)) return;
    const taskId = this.#components.attached.get(containerId)?.taskId ?? "";
    if (this.#table.endpoints.get(taskId)?.http !== undefined) await this.#withdrawals.drain(taskId, signal);
    else if (taskId !== "") await this.#withdrawals.withdraw(taskId, signal);
    await this.#options.clock.sleep(DRAIN_MS, signal);
  }

  async withdrawAll(signal: AbortSignal): Promise<void> {
    await Promise.all([...this.#reachable].map((containerId) => this.withdraw(containerId, signal)));
  }

  async detach(containerId: string, signal: AbortSignal): Promise<void> {
    this.#waiters.cancel(containerId);
    this.#withdrawals.forget(this.#components.attached.get(containerId)?.taskId ?? "");
    this.#reachable.delete(containerId);
    this.#running.delete(containerId);
    await this.#turn.run(() => this.#components.detach(containerId, signal), signal);
    await this.#options.bridge.detach(containerId, signal);
  }

  /** Releases the resources of all other containers. */
  async reconcile(containerIds: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    for (const id of this.#running.keys()) if (!containerIds.has(id)) await this.detach(id, signal);
    await this.#options.bridge.reconcile(containerIds, signal);
  }

  /** Call this before the daemon exits, because the next daemon applies the saved table to the kernel. */
  async save(): Promise<void> {
    await Promise.all([this.#file.flush(), this.protectionFile.flush()]);
  }

  /** `remove` deletes all kernel state. Without it, the networks keep working. */
  async stop(options: { readonly remove: boolean }, signal: AbortSignal): Promise<void> {
    this.#stopRepairs();
    this.#survey.stop();
    await this.#turn.run(() => this.#components.stop(options, signal), signal);
    await this.#options.tunnel?.stop(options, signal);
    if (options.remove) await Promise.all([this.#forget(signal), this.#options.bridge.shared.clear()]);
    await this.save();
    await this.#options.bridge.stop(options, signal);
  }

  get table(): NetworkTable {
    return this.#table;
  }

  get protection(): ProtectionInUse | undefined {
    return this.protectionFile.current;
  }

  /** The networks that this node participates in. */
  get networks(): ReadonlyMap<string, NetworkEntry> {
    return this.#table.networks;
  }

  /** Also true while a starting daemon has not rejoined its cluster yet. */
  isInCluster(): boolean {
    return this.#nodeId !== undefined || this.#file.exists();
  }

  /** Returns the ports reserved for the cluster. */
  ownPorts(imagePort: number): readonly ReservedPort[] {
    if (!this.isInCluster()) return [];
    return reservedPorts({
      listeners: [this.#listenAddr],
      dataPathPort: this.#components.self?.dataPathPort ?? 0,
      imagePort,
      tunnelPort: this.#components.self?.tunnel?.port,
    });
  }

  listen(listener: ClusterListener): void {
    this.#listener = listener;
  }

  hasLeader(): boolean {
    return this.#leader !== undefined;
  }

  leader(signal: AbortSignal): Promise<AttachmentClient> {
    return this.#waiters.until(() => this.#leader, "a network lookup on a manager", signal);
  }

  /** Returns the IDs of this node's standalone container attachments in the leader's table. */
  standaloneIds(): ReadonlySet<string> {
    const here = this.#table.endpoints
      .values()
      .filter(({ nodeId, serviceId }) => serviceId === "" && nodeId === this.#nodeId);
    return new Set(here.map(({ taskId }) => taskId));
  }

  /** Attaches a standalone container to exactly these networks. */
  async attachStandalone(wiring: NetworkSandbox, signal: AbortSignal): Promise<void> {
    const ids = wiring.attachments.map(({ network }) => network.id);
    if (ids.length > 0) {
      await this.#untilKnown(ids, signal);
      await this.#admit(ids, signal);
    }
    await this.detach(wiring.containerId, signal);
    if (ids.length > 0) await this.resumeStandalone(wiring, signal);
  }

  /** Does not wait for the table. Components that are created later attach the container then. */
  resumeStandalone(wiring: NetworkSandbox, signal: AbortSignal): Promise<void> {
    return this.#turn.run(() => this.#components.attach(wiring, signal), signal);
  }

  resolverOf(containerId: string): Resolver | undefined {
    const wiring = this.#components.attached.get(containerId);
    return wiring && this.#components.all.flatMap((part) => part.resolver?.(wiring) ?? [])[0];
  }

  taskNetworkState(containerId: string): TaskNetworkState | undefined {
    const running = this.#running.get(containerId);
    if (running === undefined) return undefined;
    const bridged = this.#options.bridge.reservedFor(containerId) ?? { addresses: [], ports: [], gateway: "" };
    const attachments = this.#components.attached.get(containerId)?.attachments ?? [];
    const addresses = [bridged, ...attachments].flatMap((each) => each.addresses);
    return {
      ...running,
      ...bridged,
      addresses,
      attachments,
      hasNames: attachments.some(({ network }) => !network.ingress),
    };
  }

  async #forget(signal: AbortSignal): Promise<void> {
    this.#components.attached.clear();
    this.#running.clear();
    this.#nodeId = undefined;
    this.#table = new NetworkTableCopy();
    await this.#file.remove();
    await this.#listener?.onLeave(signal);
  }

  /** Records the container and returns whether it has its own namespace to configure. */
  async #enter({ containerId, network, pid }: NetworkAttachRequest, signal: AbortSignal): Promise<boolean> {
    const namespace = await this.#namespaceOf(network, signal);
    this.#running.set(containerId, { namespace, pid });
    return namespace === "own";
  }

  #admit(networkIds: readonly string[], signal: AbortSignal): Promise<void> {
    return this.#turn.run(() => this.#components.admit(networkIds, signal), signal);
  }

  #note(containerId: string, { networks, ports }: NetworkRequest): void {
    if (networks.length > 0 || ports.length > 0) this.#reachable.add(containerId);
  }

  async #namespaceOf(request: NetworkRequest, signal: AbortSignal): Promise<TaskNetworkState["namespace"]> {
    const ids = request.networks.map(({ networkId }) => networkId);
    if (ids.length > 0) await this.#untilKnown(ids, signal);
    return namespaceOf(request, this.#table.networks);
  }

  async #attachNetworks(
    { containerId, network, pid }: NetworkAttachRequest,
    naming: Naming | "as found",
    signal: AbortSignal,
  ): Promise<void> {
    const { dnsServers, networks, taskId } = network;
    if (networks.length === 0) return;
    const ids = networks.map(({ networkId }) => networkId);
    await this.#untilKnown(ids, signal);
    await this.#turn.run(async () => {
      const unnamed = networks.map(({ networkId, addresses }) => {
        const entry = this.#table.networks.get(networkId);
        if (entry === undefined) throw unknown(networkId);
        return { network: entry, addresses };
      });
      const { worker } = this.#options.bridge;
      const actual = naming === "as found" ? await findNaming(worker, { pid, attachments: unnamed }) : naming;
      const sandbox = { containerId, taskId, pid, attachments: withNames(unnamed, actual), dnsServers };
      await this.#components.attach({ ...sandbox, ...composeRoutingOf(network, this.#table.networks) }, signal);
    }, signal);
  }

  #knows(networkIds: readonly string[]): boolean {
    return this.#components.self !== undefined && networkIds.every((id) => this.#table.networks.has(id));
  }

  /** A task can be assigned before its networks arrive. */
  async #untilKnown(networkIds: readonly string[], signal: AbortSignal): Promise<void> {
    const isKnown = (): true | undefined => this.#knows(networkIds) || undefined;
    await this.#waiters.until(isKnown, "waiting for the task's networks from a manager", signal);
  }

  /** Takes the lock once per component, so that table changes can be applied in between. */
  async #repair(signal: AbortSignal): Promise<void> {
    const report = (): string => [this.tunnelError(), ...this.programPorts()].join();
    const before = report();
    for (const part of this.#components.all)
      this.#survey.noteRepairs(await this.#turn.run(() => this.#components.repair(part, signal), signal));
    if (report() !== before) await this.#reportPorts?.();
  }
}

function unknown(networkId: string): SwarmError {
  return unavailable(`network ${networkId} is not known on this node; the task will be retried`);
}
