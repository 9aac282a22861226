// The node's default bridge network. It gives each container an address, external access and host-mode published ports.
// Allocations are saved to disk, and the kernel state is periodically checked and repaired.

import { readFile } from "node:fs/promises";
import { FIREWALLD_TABLE, NetworkWorker, ownedFirewallMessage } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, preconditionError, unavailable, unlessCode } from "../../../proto/base/errors.ts";
import { type IpRange, covers, networkOf, printCidr, toIpRange } from "../../../proto/base/ip.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { type PortConfig, PortConfig_PublishMode } from "../../../proto/gen/specs.ts";
import { printPort } from "../../../proto/model/network/port.ts";
import { PortCounters, countedPort } from "../counters/port-counters.ts";
import { redirectFlows } from "../flows/flow-table.ts";
import type { ContainerPort } from "../flows/port-flows.ts";
import { PortGate } from "../gate/port-gate.ts";
import { FirewalldWatch } from "../host/firewalld-watch.ts";
import { withOwnInterfaces } from "../host/forward-rules.ts";
import { HostForwarding, type HostForwardingOptions } from "../host/forwarding.ts";
import { type StandaloneBridgeUsers, STANDALONE_VETH_PREFIX } from "./standalone.ts";
import { findSubnet } from "./find-subnet.ts";
import { isIpv6Enabled } from "./host-v6.ts";
import { BridgeKernel, type DesiredBridge } from "./kernel.ts";
import { LoopbackRelay, relayPort } from "./loopback-relay.ts";
import type { AddressPair } from "../mesh/plan.ts";
import { PortClaims } from "./port-claims.ts";
import { ReservationFile, type Reserved } from "./reservations.ts";
import { type PortElement, portElements } from "./port-maps.ts";
import type { Subnets } from "./rules.ts";
import { SharedPorts } from "./shared-ports.ts";
import { addressAt, gatewayOf, nextAddress, offsetOf } from "./subnet.ts";
import { CANDIDATES_V6, isFreeV6, routesV6Of } from "./subnet-v6.ts";

export interface DefaultBridgeOptions extends Pick<HostForwardingOptions, "ipForwardNoDrop"> {
  /** `<state>/network`. */
  readonly dir: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Defaults to tsswarm0. */
  readonly bridge?: string;
  /** The value of `--bip`. It applies once no running container has an address in the previous subnet. */
  readonly subnet?: string | undefined;
}

export interface BridgeReservation {
  /** In CIDR notation. */
  readonly addresses: readonly string[];
  readonly gateway: string;
  /** Every published port number is set. */
  readonly ports: readonly PortConfig[];
}

/** Interval between checks for external changes. After `ufw reload`, containers are cut off until the next check. */
const CHECK_MS = 10_000;
const VETH_NAME_LENGTH = 15;
const PREFIX_V6 = 64;

export class DefaultBridge {
  readonly #options: DefaultBridgeOptions;
  readonly #bridge: string;
  readonly #file: ReservationFile;
  /** Shared with the node's other network components. It stops when this network stops. */
  readonly worker: NetworkWorker = new NetworkWorker();
  readonly claims: PortClaims = new PortClaims({
    worker: this.worker,
    relay: (port, taskId) => relayPort(port, () => this.#reserved.get(taskId)?.address, this.#options.clock),
    isShared: (port) => this.shared.userOf(printPort(port)) !== undefined,
  });
  readonly shared: SharedPorts;
  readonly counters: PortCounters;
  readonly gate: PortGate;
  /** Starts with the daemon, because its service is needed before the node joins a cluster. */
  readonly firewalld: FirewalldWatch;
  /** The bridge starts before every other network and stops after them, so it maintains forwarding for all. */
  readonly #forwarding: HostForwarding;
  readonly #relay: LoopbackRelay;
  readonly #kernel: BridgeKernel;
  #reserved: Map<string, Reserved> = new Map();
  /** The reservations whose veth and ports should be in the kernel. */
  readonly #attached: Set<string> = new Set();
  /** Undefined until started. */
  #subnet: IpRange | undefined;
  /** In CIDR notation. Undefined if the bridge has no IPv6. */
  #subnetV6: string | undefined;
  #lastOffset = 0;
  #standalone: StandaloneBridgeUsers | undefined;
  /** Serializes start and stop. */
  readonly #turn: Semaphore = new Semaphore(1);
  #stopCheck: () => void = () => undefined;
  #checking: Promise<void> = Promise.resolve();

  constructor(options: DefaultBridgeOptions) {
    this.#options = options;
    this.#bridge = options.bridge ?? "tsswarm0";
    this.#file = new ReservationFile(options);
    this.shared = new SharedPorts(options.dir);
    const onClosed = (table: string): void => {
      if (table !== FIREWALLD_TABLE.table) options.logger.warn(ownedFirewallMessage(table));
    };
    this.#kernel = new BridgeKernel({ worker: this.worker, bridge: this.#bridge, onClosed });
    this.counters = new PortCounters({ worker: this.worker, logger: options.logger });
    const bridges = (): readonly string[] => [this.#bridge, ...(this.#standalone?.bridges() ?? [])];
    this.#forwarding = new HostForwarding({ ...options, worker: this.worker, bridges });
    const interfaces = (): readonly string[] => withOwnInterfaces(bridges());
    this.firewalld = new FirewalldWatch({ ...options, worker: this.worker, interfaces });
    this.gate = new PortGate({ ...options, worker: this.worker, interfaces });
    this.#relay = new LoopbackRelay(options);
  }

  get metadata(): HostForwarding["metadata"] {
    return this.#forwarding.metadata;
  }

  /** Creates what is missing and adopts what exists. Idempotent. */
  async start(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await this.#turn.run(() => this.#start(), signal);
  }

  /** Shares the bridge with standalone containers. It then stays even when tasks no longer need it. */
  host(standalone: StandaloneBridgeUsers): void {
    this.#standalone = standalone;
  }

  /**
   * Returns the next free address (CIDR) for a standalone container. It is in use for as long as `addresses()` lists
   * it.
   */
  lend(): string {
    const subnet = this.#started();
    return `${this.#nextAddress(subnet)}/${subnet.prefix}`;
  }

  /** Returns the bridge's interface name, IPv4 subnet (CIDR) and gateway. */
  describe(): { readonly name: string; readonly subnet: string; readonly gateway: string } {
    const subnet = this.#started();
    return { name: this.#bridge, subnet: printCidr(networkOf(subnet)), gateway: gatewayOf(subnet) };
  }

  subnets(): Subnets {
    return this.#subnetsOf(this.#started());
  }

  /** Call it after the rules of these ports have changed. */
  redirectFlows(ports: readonly ContainerPort[]): Promise<void> {
    return redirectFlows({ worker: this.worker, logger: this.#options.logger }, ports);
  }

  reservedFor(taskId: string): BridgeReservation | undefined {
    const reserved = this.#reserved.get(taskId);
    return reserved && this.#subnet && this.#view(reserved, this.#subnet);
  }

  async #start(): Promise<void> {
    if (this.#subnet !== undefined) return;
    const saved = await this.#file.read();
    await this.shared.read();
    this.#subnetV6 = await this.#chooseSubnetV6(saved.subnetV6, saved.reserved.size > 0);
    this.#reserved = new Map(saved.reserved);
    this.#lastOffset = saved.lastOffset;
    // A veth is deleted with its container's namespace, so an existing one means an attached, live container.
    const veths = new Set(await this.#kernel.veths());
    this.#attached.clear();
    for (const taskId of this.#reserved.keys()) if (veths.has(vethName(taskId))) this.#attached.add(taskId);
    const subnet = await this.#chooseSubnet(saved.subnet);
    // If the subnet has changed, these belong to containers that are gone.
    for (const [taskId, { address }] of this.#reserved)
      if (!covers(subnet, toIpRange(address))) this.#reserved.delete(taskId);
    await this.#forwarding.ensure();
    await this.#build(subnet);
    for (const [taskId, { ports }] of this.#reserved) for (const port of ports) await this.#keep(port, taskId);
    this.#subnet = subnet;
    if (saved.subnet !== printCidr(subnet)) await this.#saveUnlessFull();
    await this.#followPorts();
    this.#checkLater();
  }

  /** Reserves an address and the ports until `detach`. Throws FailedPrecondition naming a port in use and its owner. */
  async reserve(task: { readonly taskId: string; readonly ports: readonly PortConfig[] }): Promise<BridgeReservation> {
    const subnet = this.#started();
    const { taskId } = task;
    const known = this.#reserved.get(taskId);
    if (known !== undefined) return this.#view(known, subnet);
    const wanted = task.ports.filter((port) => port.publishMode === PortConfig_PublishMode.HOST);
    // Recorded before the first await, so that two tasks never get the same address.
    const address = this.#nextAddress(subnet);
    const addresses =
      this.#subnetV6 === undefined
        ? { address }
        : { address, addressV6: addressAt(toIpRange(this.#subnetV6), this.#lastOffset) };
    this.#reserved.set(taskId, { ...addresses, ports: [] });
    const held: PortConfig[] = [];
    try {
      for (const port of wanted) held.push(await this.claims.take(port, taskId));
      this.#reserved.set(taskId, { ...addresses, ports: held });
      await this.#save();
    } catch (error) {
      this.#reserved.delete(taskId);
      for (const port of held) await this.claims.release(port, taskId);
      throw error;
    }
    return this.#view({ ...addresses, ports: held }, subnet);
  }

  /** Connects the container's namespace and publishes its ports. `pid` is a process in that namespace. */
  async attach(taskId: string, pid: number, signal: AbortSignal, device = "eth0"): Promise<void> {
    signal.throwIfAborted();
    const subnet = this.#started();
    const reserved = this.#reserved.get(taskId);
    if (reserved === undefined) throw preconditionError(`task ${taskId} has no address reserved on this node`);
    const name = vethName(taskId);
    await this.#kernel.unplug(name);
    const subnets = this.#subnetsOf(subnet);
    const { v6 } = await this.#kernel.plug({ name, device, pid, address: this.#addressOf(reserved), subnets });
    if (v6 === undefined && reserved.addressV6 !== undefined) {
      this.#reserved.set(taskId, { address: reserved.address, ports: reserved.ports });
      await this.#save();
    }
    await this.#guardPorts();
    await this.gate.admit(reserved.ports);
    this.#attached.add(taskId);
    await this.#kernel.publish(this.#elementsOf(taskId));
    await this.redirectFlows(this.#portsOf(taskId));
    await this.#followPorts();
  }

  /** Does nothing. Only this node's own ports route to the container, and it serves them until it exits. */
  withdraw(_taskId: string, _signal: AbortSignal): Promise<void> {
    return Promise.resolve();
  }

  /** Releases the ports, veth and address after the container has exited. Idempotent. */
  async detach(taskId: string, _signal: AbortSignal): Promise<void> {
    const reserved = this.#reserved.get(taskId);
    if (reserved === undefined) return;
    const elements = this.#elementsOf(taskId);
    this.#attached.delete(taskId);
    await this.#followPorts();
    await this.#kernel.withdraw(elements);
    await this.redirectFlows(reserved.ports.map((port) => ({ port, hostIp: port.hostIp, addresses: [] })));
    await this.#kernel.unplug(vethName(taskId));
    await this.#kernel.unbind(this.#addressOf(reserved));
    for (const port of reserved.ports) await this.claims.release(port, taskId);
    this.#reserved.delete(taskId);
    await this.#guardPorts();
    await this.#saveUnlessFull();
  }

  #guardPorts(): Promise<void> {
    return this.gate.guard(
      "host",
      [...this.#reserved.values()].flatMap(({ ports }) => ports),
    );
  }

  /** A full disk must not prevent a start or a removal. The next save, or the next daemon, catches up. */
  async #saveUnlessFull(): Promise<void> {
    await this.#save().catch(unlessCode("ResourceExhausted"));
  }

  /** Releases the reservations of tasks not in `live`, deletes orphaned veths and repairs the rest. */
  async reconcile(live: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    await this.#keepOnly(live, signal);
    await this.#check();
  }

  async #keepOnly(live: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    for (const taskId of [...this.#reserved.keys()]) if (!live.has(taskId)) await this.detach(taskId, signal);
    const known = new Set([...this.#reserved.keys()].map(vethName));
    for (const name of await this.#kernel.veths()) {
      if (known.has(name) || name.startsWith(STANDALONE_VETH_PREFIX)) continue;
      this.#options.logger.warn("removing an orphaned veth from the bridge", { veth: name });
      await this.#kernel.unplug(name);
    }
  }

  /**
   * `remove` deletes the bridge, the tables and our host firewall rules. If standalone containers share the bridge, it
   * only releases the tasks' resources.
   */
  stop(options: { readonly remove: boolean }, signal: AbortSignal): Promise<void> {
    return this.#turn.run(
      () =>
        options.remove && this.#standalone !== undefined
          ? this.#keepOnly(new Set(), signal)
          : this.#stop(options, signal),
      signal,
    );
  }

  async #stop(options: { readonly remove: boolean }, signal: AbortSignal): Promise<void> {
    const subnet = this.#subnet;
    this.#stopCheck();
    await this.#checking;
    if (options.remove && subnet !== undefined) {
      await this.#keepOnly(new Set(), signal);
      await this.#kernel.remove();
      await this.#forwarding.release();
    }
    this.#subnet = undefined;
    await this.#relay.close();
    await this.claims.releaseAll();
    await this.worker.stop();
  }

  #chooseSubnet(saved: string | undefined): Promise<IpRange> {
    const { logger, subnet: configured } = this.#options;
    // Reservations outlive a reboot, so only those with a veth can delay a new `--bip`.
    const tasks = [...this.#reserved].filter(([taskId]) => configured === undefined || this.#attached.has(taskId));
    const isInUse = tasks.length + (this.#standalone?.addresses().length ?? 0) > 0;
    const networks = this.#standalone?.subnets() ?? [];
    return findSubnet({ worker: this.worker, logger, bridge: this.#bridge, configured, saved, isInUse, networks });
  }

  /** Prefers the previous subnet. If none is free, the bridge runs without IPv6. */
  async #chooseSubnetV6(saved: string | undefined, inUse: boolean): Promise<string | undefined> {
    if (!(await isIpv6Enabled())) return undefined;
    const routes = routesV6Of(await readFile("/proc/thread-self/net/ipv6_route", "utf8"), this.#bridge);
    if (saved !== undefined && (inUse || isFreeV6(saved, routes))) return saved;
    const free = CANDIDATES_V6.find((subnet) => isFreeV6(subnet, routes));
    if (free === undefined)
      this.#options.logger.warn(
        "all candidate IPv6 bridge subnets overlap host routes; containers will have IPv4 only",
      );
    return free;
  }

  /**
   * Reclaims a running container's port after a restart. If another process took it, the DNAT rule still wins, so warn.
   */
  async #keep(port: PortConfig, taskId: string): Promise<void> {
    const reason = await this.claims.keep(port, taskId);
    if (reason === undefined) return;
    this.#options.logger.warn("another process is bound to a published port and will receive no traffic", {
      port: printPort(port),
      reason,
    });
  }

  /** Call it after these ports, such as "8080/tcp", have changed in `shared`. */
  async followShared(names: readonly string[]): Promise<void> {
    const isNamed = (port: PortConfig): boolean => names.includes(printPort(port));
    for (const [taskId, { ports }] of this.#reserved) {
      for (const port of ports.filter(isNamed)) {
        await this.claims.release(port, taskId);
        if (this.#reserved.has(taskId)) await this.#keep(port, taskId);
      }
      if (!ports.some(isNamed) || !this.#attached.has(taskId)) continue;
      await this.#kernel.publish(this.#elementsOf(taskId));
      await this.#kernel.withdraw(this.#portsOf(taskId, { ofDocker: true }).flatMap(portElements));
      await this.redirectFlows(this.#portsOf(taskId));
    }
    await this.#followPorts();
  }

  /** Applies the host's forwarding rules to a new bridge with a custom name. */
  async guardBridges(signal: AbortSignal): Promise<void> {
    await this.#forwarding.ensure();
    await this.firewalld.ensure(signal);
  }

  /** Runs the periodic check now. */
  repair(): Promise<void> {
    this.#checking = this.#checking.catch(() => undefined).then(() => this.#check());
    return this.#checking;
  }

  #checkLater(): void {
    this.#stopCheck = this.#options.clock.after(CHECK_MS, () => {
      this.#checking = this.#check()
        .catch((error: unknown) =>
          this.#options.logger.warn("failed to check the default bridge", { error: errorText(error) }),
        )
        .finally(() => {
          if (this.#subnet !== undefined) this.#checkLater();
        });
    });
  }

  async #check(): Promise<void> {
    const subnet = this.#started();
    const changed = [...(await this.#forwarding.ensure()), ...(await this.#kernel.drift(this.#wanted(subnet)))];
    if (changed.length > 0) {
      this.#options.logger.warn("default bridge was modified externally; restoring it", {
        what: changed.join(", "),
      });
      await this.#build(subnet);
      await this.counters.repair();
    } else if ((await this.#kernel.firewall.pass()) > 0) {
      this.#options.logger.info("added host firewall rules to allow container traffic");
    }
    await this.#followPorts();
  }

  async #build(subnet: IpRange): Promise<void> {
    await this.#guardPorts();
    await this.gate.check();
    await this.#kernel.build(() => this.#wanted(subnet));
    await this.redirectFlows([...this.#attached].flatMap((taskId) => this.#portsOf(taskId)));
  }

  /** The ports that are routed to the task, or else the shared ones that Docker serves. */
  #portsOf(taskId: string, { ofDocker = false } = {}): readonly ContainerPort[] {
    const reserved = this.#reserved.get(taskId);
    if (reserved === undefined) return [];
    const { v4, v6 = [] } = this.#addressOf(reserved);
    const addresses = [v4, v6].flat();
    const ports = reserved.ports.filter((port) => (this.shared.userOf(printPort(port)) === "docker") === ofDocker);
    return ports.map((port) => ({ port, hostIp: port.hostIp, addresses }));
  }

  #wanted(subnet: IpRange): DesiredBridge {
    const attached = [...this.#reserved].filter(([taskId]) => this.#attached.has(taskId));
    const elements = attached
      .flatMap(([taskId]) => this.#portsOf(taskId))
      .filter(({ port }) => !this.gate.withholds("host", port))
      .flatMap(portElements);
    const veths = new Map(attached.map(([taskId, each]) => [vethName(taskId), this.#addressOf(each)]));
    const reserved = new Set(this.#reserved.values().map(({ address }) => address));
    return { subnets: this.#subnetsOf(subnet), elements, veths, reserved };
  }

  #addressOf({ address: v4, addressV6: v6 }: Reserved): AddressPair {
    return v6 === undefined || this.#subnetV6 === undefined ? { v4 } : { v4, v6 };
  }

  #subnetsOf(subnet: IpRange): Subnets {
    return { v4: printCidr(subnet), v6: this.#subnetV6 };
  }

  #elementsOf(taskId: string): readonly PortElement[] {
    return this.#portsOf(taskId).flatMap(portElements);
  }

  /** Updates the port counters and the [::1] relay. */
  async #followPorts(): Promise<void> {
    const ports = [...this.#attached].flatMap((containerId) =>
      (this.#reserved.get(containerId)?.ports ?? []).map((port) => ({
        ...countedPort(port, { containerId }),
        hostIp: port.hostIp,
      })),
    );
    const relayed = this.shared.without(ports.filter(({ hostIp }) => hostIp === undefined));
    await Promise.all([this.counters.count("host", ports), this.#relay.serve(relayed)]);
  }

  #started(): IpRange {
    if (this.#subnet === undefined) throw unavailable("the default bridge is not started");
    return this.#subnet;
  }

  #nextAddress(subnet: IpRange): string {
    const taken = new Set(this.#standalone?.addresses());
    for (const { address } of this.#reserved.values()) taken.add(address);
    const address = nextAddress(subnet, { last: this.#lastOffset, taken });
    this.#lastOffset = offsetOf(subnet, address);
    return address;
  }

  #view(reserved: Reserved, subnet: IpRange): BridgeReservation {
    const { address, addressV6: v6, ports } = reserved;
    const addresses = [`${address}/${subnet.prefix}`, ...(v6 === undefined ? [] : [`${v6}/${PREFIX_V6}`])];
    return { addresses, gateway: gatewayOf(subnet), ports };
  }

  #save(): Promise<void> {
    const subnet = this.#started();
    return this.#file.write({
      subnet: printCidr(subnet),
      subnetV6: this.#subnetV6,
      lastOffset: this.#lastOffset,
      reserved: this.#reserved,
    });
  }
}

/** Names the host end of a container's veth. Interface names are limited to 15 characters. */
function vethName(taskId: string): string {
  return `ts${taskId}`.slice(0, VETH_NAME_LENGTH);
}
