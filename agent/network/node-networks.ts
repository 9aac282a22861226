// All networks of one node: the bridge, which is every container's way out, and the parts that follow the leader's table. One change
// is made at a time. What a container is wired to is known again after a restart, from its task and from what the kernel has.

import { type NetworkPart, type NetworkTable, type Resolver, type Wiring, isEnclosed } from "./part.ts";
import { abortable, withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, errorText } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notice } from "../../proto/base/notice.ts";
import { Slots } from "../../proto/base/slots.ts";
import type { DataPath } from "../../proto/gen/objects.ts";
import type { NetworkEntry, NetworkTableMessage, NodeEntry } from "../../proto/gen/networks.ts";
import { type PortConfig, PortConfig_PublishMode } from "../../proto/gen/specs.ts";
import type { ProbeOpen, StreamFrame } from "../../proto/gen/streams.ts";
import { HOST_DRIVER, NULL_DRIVER } from "../../proto/model/network-driver.ts";
import type { GuestLink } from "../../proto/model/guest-link.ts";
import { type OwnPort, ownPorts } from "../../proto/model/own-ports.ts";
import type { NodeAddress } from "./path/data-path.ts";
import { isMacvlan } from "./device/macvlan.ts";
import type { NodeNetwork } from "./bridge/node-network.ts";
import { Survey, type SurveyedNode } from "./path/survey.ts";
import type { ContainerWires, NetworkRequest, Reservation, TaskWires } from "./request.ts";
import { Parts } from "./parts.ts";
import { watchRules } from "./rules-watch.ts";
import { TableFile } from "./table/table-file.ts";
import { NetworkTableCopy } from "./table/table.ts";

export interface NodeNetworksOptions {
  /** `<state>/network`. */
  readonly dir: string;
  readonly bridge: NodeNetwork;
  /** Made once the table says what this node is in it: where its packets go, and its address in the ingress network. */
  readonly parts: (self: NodeEntry) => readonly NetworkPart[];
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface ClusterListener {
  /** A whole table has come, as at the beginning of a session. */
  onTable(): void;
  onLeave(signal: AbortSignal): Promise<void>;
}

/** How to tell the leader that a task is to be led around. */
export type Uplink = (taskId: string, signal: AbortSignal) => Promise<void>;

/** How often the kernel is compared with the table. */
const REPAIR_MS = 10_000;
/** Longest a container waits for the leader to tell of its networks. */
const TABLE_MS_MAX = 10_000;
/** For packets that were on their way when the last node confirmed, and for clients that follow a service's tasks themselves. */
const DRAIN_MS = 200;

export class NodeNetworks {
  readonly #options: NodeNetworksOptions;
  readonly #file: TableFile;
  #table: NetworkTableCopy = new NetworkTableCopy();
  /** One change at a time. */
  readonly #turn: Slots = new Slots(1);
  /** Of tasks, by container. */
  readonly #running: Map<string, Pick<TaskWires, "namespace" | "pid">> = new Map();
  /** Ids of containers that something leads to: their own ports, or networks. */
  readonly #reachable: Set<string> = new Set();
  /** Raised for each who waits for a newer table. */
  readonly #newer: Set<Notice> = new Set();
  readonly #parts: Parts;
  #uplink: Uplink | undefined;
  /** Has the leader told of `programPorts`. */
  #tellPorts: (() => Promise<void>) | undefined;
  #leader: GuestLink | undefined;
  #listener: ClusterListener | undefined;
  #nodeId: string | undefined;
  #listenAddr = "";
  #address: NodeAddress = { advertised: "", dataPathAddr: "" };
  #stopRepairs: () => void = () => undefined;
  #stopWatch: () => void = () => undefined;
  readonly #survey: Survey;

  constructor(options: NodeNetworksOptions) {
    this.#options = options;
    const { bridge, clock, logger } = options;
    const node = (): SurveyedNode => ({
      id: this.#nodeId,
      address: this.#address,
      self: this.#parts.self,
      table: this.#table,
      parts: this.#parts.all,
    });
    this.#survey = new Survey({ worker: bridge.worker, clock, logger, node });
    this.#parts = new Parts({ make: options.parts, table: () => this.#table, logger });
    this.#file = new TableFile(options);
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.#options.bridge.start(signal);
    this.#repairLater();
    const { bridge, clock } = this.#options;
    const stopping = new AbortController();
    const stop = watchRules({
      worker: bridge.worker,
      clock,
      mend: async () => {
        await bridge.mend();
        await this.#repair(stopping.signal);
      },
    });
    this.#stopWatch = () => {
      stop();
      stopping.abort(new SwarmError("Cancelled", "the node's networks stop"));
    };
  }

  /** Takes up what was known of the cluster's networks. `listenAddr`: host:port that the node listens on as a manager. */
  async join(
    self: NodeAddress & { readonly nodeId: string; readonly listenAddr: string },
    signal: AbortSignal,
  ): Promise<void> {
    this.#nodeId = self.nodeId;
    this.#listenAddr = self.listenAddr;
    this.#address = self;
    const saved = await this.#file.read();
    if (saved !== undefined) await this.take(saved, signal);
  }

  /** How encapsulated packets reach this node, and what its networks may not overlap. Undefined: it belongs to no cluster. */
  dataPath(): Promise<DataPath | undefined> {
    return this.#survey.dataPath();
  }

  /** Tries the ways to other nodes and answers theirs, as the frames of a manager ask for. Throws "Unavailable" without networks. */
  probe(open: ProbeOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncIterable<StreamFrame> {
    return this.#survey.prober.run(open, input, signal);
  }

  /** Who to ask to lead a task's connections elsewhere; undefined: no manager is there. */
  connect(uplink: Uplink | undefined, tellPorts?: () => Promise<void>, leader?: GuestLink): void {
    this.#uplink = uplink;
    this.#leader = leader;
    this.#tellPorts = tellPorts;
  }

  /** Published ports that programs of this node have, "22/tcp". */
  programPorts(): readonly string[] {
    return this.#parts.all.flatMap((part) => part.programPorts?.() ?? []);
  }

  /**
   * Takes a message of the leader. The answer: the sequence that kernel and names follow now; undefined: they do not yet, because more
   * belongs to it, or because the kernel refused something, which is told and tried again. Throws "OutOfSequence".
   */
  async take(message: NetworkTableMessage, signal: AbortSignal): Promise<number | undefined> {
    return this.#turn.run(async () => {
      const changes = this.#table.take(message);
      if (changes === undefined) return undefined;
      if (message.resultsIn > 0) this.#file.note(() => this.#table.encode());
      if (changes.nodes.size > 0) this.#survey.measureSoon();
      const self = this.#table.nodes.get(this.#nodeId ?? "");
      const followed = await this.#parts.follow(self, changes, signal);
      if (message.complete) this.#listener?.onTable();
      for (const notice of this.#newer) notice.raise();
      return followed ? this.#table.sequence : undefined;
    }, signal);
  }

  /** The container's addresses and host ports, taken until `detach`. Throws FailedPrecondition naming a port that is taken. */
  async reserve(
    request: { readonly containerId: string; readonly network: NetworkRequest },
    signal: AbortSignal,
  ): Promise<Reservation> {
    const { containerId, network } = request;
    const namespace = await this.#namespaceOf(network, signal);
    if (namespace !== "own") return { namespace, addresses: [], ports: [], hasNames: false };
    const bridged = this.#isBridged(network)
      ? await this.#options.bridge.reserve({ taskId: containerId, ports: network.ports.filter(isHostPort) })
      : { addresses: [], ports: [] };
    this.#note(containerId, network);
    const addresses = [...bridged.addresses, ...network.networks.flatMap((each) => each.addresses)];
    const named = network.networks.filter(({ networkId }) => this.#table.networks.get(networkId)?.ingress === false);
    const hasNames = named.length > 0;
    // Programs advertise the address of their host name, and on another node the bridge's belongs to a different container. Without a
    // network it is all there is: IPv4 only, as on Docker's default bridge.
    const namedAddresses = hasNames ? named.flatMap((each) => each.addresses) : bridged.addresses.slice(0, 1);
    return { namespace, addresses, namedAddresses, ports: bridged.ports, hasNames };
  }

  /** Again, for a container that runs already: mends what is not as it should be. */
  async attach(wires: ContainerWires, signal: AbortSignal): Promise<void> {
    const { containerId, network, pid } = wires;
    if (!(await this.#enter(wires, signal))) return;
    if (this.#isBridged(network)) await this.#options.bridge.attach(containerId, pid, signal);
    await this.#wire(wires, signal);
  }

  /** For a container of an earlier daemon: what it has of the bridge is known there. */
  async resume(wires: ContainerWires, signal: AbortSignal): Promise<void> {
    if (!(await this.#enter(wires, signal))) return;
    this.#note(wires.containerId, wires.network);
    await this.#wire(wires, signal);
  }

  /** Settles when no node leads new connections to the container. Never rejects for want of managers: what is known is said. */
  async withdraw(containerId: string, signal: AbortSignal): Promise<void> {
    if (!this.#reachable.has(containerId)) return;
    const wiring = this.#parts.wired.get(containerId);
    if (wiring !== undefined && this.#uplink !== undefined)
      await abortable(this.#uplink(wiring.taskId, signal), signal);
    await this.#options.clock.sleep(DRAIN_MS, signal);
  }

  async withdrawAll(signal: AbortSignal): Promise<void> {
    await Promise.all([...this.#reachable].map((containerId) => this.withdraw(containerId, signal)));
  }

  async detach(containerId: string, signal: AbortSignal): Promise<void> {
    this.#reachable.delete(containerId);
    this.#running.delete(containerId);
    await this.#turn.run(() => this.#parts.detach(containerId, signal), signal);
    await this.#options.bridge.detach(containerId, signal);
  }

  /** Gives back what belongs to none of these. */
  async reconcile(containerIds: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    for (const id of this.#running.keys()) if (!containerIds.has(id)) await this.detach(id, signal);
    await this.#options.bridge.reconcile(containerIds, signal);
  }

  /** Before the daemon ends: the next one makes the kernel follow the table that it finds. */
  save(): Promise<void> {
    return this.#file.flush();
  }

  /** `remove` takes everything away; without it, networks serve on. */
  async stop(options: { readonly remove: boolean }, signal: AbortSignal): Promise<void> {
    this.#stopRepairs();
    this.#stopWatch();
    this.#survey.stop();
    await this.#turn.run(() => this.#parts.stop(options, signal), signal);
    if (options.remove) await this.#forget(signal);
    await this.#file.flush();
    await this.#options.bridge.stop(options, signal);
  }

  get table(): NetworkTable {
    return this.#table;
  }

  /** Those that this node has a part in. */
  get networks(): ReadonlyMap<string, NetworkEntry> {
    return this.#table.networks;
  }

  /** Also while a daemon that starts has not taken its cluster up yet. */
  isInCluster(): boolean {
    return this.#nodeId !== undefined || this.#file.exists();
  }

  /** Those that its cluster needs. */
  ownPorts(imagePort: number): readonly OwnPort[] {
    if (!this.isInCluster()) return [];
    return ownPorts({ listeners: [this.#listenAddr], dataPathPort: this.#parts.self?.dataPathPort ?? 0, imagePort });
  }

  listen(listener: ClusterListener): void {
    this.#listener = listener;
  }

  hasLeader(): boolean {
    return this.#leader !== undefined;
  }

  leader(signal: AbortSignal): Promise<GuestLink> {
    return this.#until(() => this.#leader, "asking a manager for the network", signal);
  }

  /** Of the places that the leader knows people's containers here to have. */
  guestIds(): ReadonlySet<string> {
    const here = this.#table.endpoints
      .values()
      .filter(({ nodeId, serviceId }) => serviceId === "" && nodeId === this.#nodeId);
    return new Set(here.map(({ taskId }) => taskId));
  }

  /** Puts a container that is no task on these networks and on no others. */
  async wireGuest(wiring: Wiring, signal: AbortSignal): Promise<void> {
    const ids = wiring.attachments.map(({ network }) => network.id);
    if (ids.length > 0) await this.#untilKnown(ids, signal);
    await this.detach(wiring.containerId, signal);
    if (ids.length > 0) await this.resumeGuest(wiring, signal);
  }

  /** Waits for no table: parts that are made later take it up. */
  resumeGuest(wiring: Wiring, signal: AbortSignal): Promise<void> {
    return this.#turn.run(() => this.#parts.attach(wiring, signal), signal);
  }

  resolverOf(containerId: string): Resolver | undefined {
    const wiring = this.#parts.wired.get(containerId);
    return wiring && this.#parts.all.flatMap((part) => part.resolver?.(wiring) ?? [])[0];
  }

  taskWires(containerId: string): TaskWires | undefined {
    const running = this.#running.get(containerId);
    if (running === undefined) return undefined;
    const bridged = this.#options.bridge.reservedFor(containerId) ?? { addresses: [], ports: [], gateway: "" };
    const attachments = this.#parts.wired.get(containerId)?.attachments ?? [];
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
    this.#parts.wired.clear();
    this.#running.clear();
    this.#nodeId = undefined;
    this.#table = new NetworkTableCopy();
    await this.#file.remove();
    await this.#listener?.onLeave(signal);
  }

  /** Whether the container has a namespace to be wired. */
  async #enter({ containerId, network, pid }: ContainerWires, signal: AbortSignal): Promise<boolean> {
    const namespace = await this.#namespaceOf(network, signal);
    this.#running.set(containerId, { namespace, pid });
    return namespace === "own";
  }

  #note(containerId: string, { networks, ports }: NetworkRequest): void {
    if (networks.length > 0 || ports.length > 0) this.#reachable.add(containerId);
  }

  /** Whose network namespace the container has, as the networks say that it asked for. */
  async #namespaceOf({ networks }: NetworkRequest, signal: AbortSignal): Promise<"own" | "host" | "none"> {
    if (networks.length === 0) return "own";
    const ids = networks.map(({ networkId }) => networkId);
    await this.#untilKnown(ids, signal);
    const drivers = ids.map((id) => this.#table.networks.get(id)?.driver);
    if (drivers.includes(HOST_DRIVER)) return "host";
    return drivers.includes(NULL_DRIVER) ? "none" : "own";
  }

  /**
   * Whether it has the bridge, by which ports of the node lead in, and which is the way out of who may have one and has no other. Its
   * networks are known.
   */
  #isBridged(request: NetworkRequest): boolean {
    const known = this.#known(request);
    const hasOwnWay = known.some((network) => isMacvlan(network) && !network.internal);
    return !isEnclosed(known) && (!hasOwnWay || request.ports.some(isHostPort));
  }

  #known({ networks }: NetworkRequest): readonly NetworkEntry[] {
    return networks.flatMap(({ networkId }) => this.#table.networks.get(networkId) ?? []);
  }

  async #wire({ containerId, network, pid }: ContainerWires, signal: AbortSignal): Promise<void> {
    const { dnsServers, networks, taskId } = network;
    if (networks.length === 0) return;
    const ids = networks.map(({ networkId }) => networkId);
    await this.#untilKnown(ids, signal);
    await this.#turn.run(async () => {
      const attachments = networks.map(({ networkId, addresses }) => {
        const entry = this.#table.networks.get(networkId);
        if (entry === undefined) throw unknown(networkId);
        return { network: entry, addresses };
      });
      await this.#parts.attach({ containerId, taskId, pid, attachments, dnsServers }, signal);
    }, signal);
  }

  /** A task may be told of before its networks are. */
  async #untilKnown(networkIds: readonly string[], signal: AbortSignal): Promise<void> {
    const missing = (): string | undefined => networkIds.find((id) => !this.#table.networks.has(id));
    const isKnown = (): true | undefined => (missing() === undefined && this.#parts.self !== undefined) || undefined;
    await this.#until(isKnown, "hearing of the task's networks from a manager", signal);
  }

  /** Looks again with each table that comes. */
  async #until<T>(look: () => T | undefined, what: string, signal: AbortSignal): Promise<T> {
    const notice = new Notice();
    this.#newer.add(notice);
    try {
      return await withDeadline(
        { clock: this.#options.clock, ms: TABLE_MS_MAX, what, parent: signal },
        async (soon) => {
          for (let found = look(); ; found = look()) {
            if (found !== undefined) return found;
            await notice.wait(soon);
          }
        },
      );
    } finally {
      this.#newer.delete(notice);
    }
  }

  #repairLater(): void {
    const ended = new AbortController();
    const cancel = this.#options.clock.after(REPAIR_MS, () => {
      this.#repair(ended.signal)
        .catch((error: unknown) => {
          if (ended.signal.aborted) return;
          this.#options.logger.warn("the node's networks could not be checked", { error: errorText(error) });
        })
        .finally(() => {
          if (!ended.signal.aborted) this.#repairLater();
        });
    });
    this.#stopRepairs = () => {
      cancel();
      ended.abort(new SwarmError("Cancelled", "the node's networks stop"));
    };
  }

  /** Changes of the table have their turn between the parts. */
  async #repair(signal: AbortSignal): Promise<void> {
    const before = this.programPorts().join();
    for (const part of this.#parts.all) {
      const found = await this.#turn.run(
        async () => (this.#parts.all.includes(part) ? part.repair(this.#table, signal) : []),
        signal,
      );
      this.#survey.noteRepairs(found);
      for (const what of found)
        this.#options.logger.warn("part of a network was not as it should be; it is mended", {
          part: part.name,
          what,
        });
    }
    if (this.programPorts().join() !== before) await this.#tellPorts?.();
  }
}

function isHostPort(port: PortConfig): boolean {
  return port.publishMode === PortConfig_PublishMode.HOST;
}

function unknown(networkId: string): SwarmError {
  return new SwarmError(
    "Unavailable",
    `network ${networkId} is not known on this node (any more); the task is tried again`,
  );
}
