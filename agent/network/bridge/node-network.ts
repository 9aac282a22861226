// The network of one node: a bridge that its containers hang on, an address for each, a way out, and published ports (mode
// host). What is given out is journalled; what the kernel has is compared with it from time to time and repaired.

import { readFile } from "node:fs/promises";
import { NetworkWorker, closedFirewall } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { type IpRange, overlaps, printCidr, toIpRange } from "../../../proto/base/ip.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Slots } from "../../../proto/base/slots.ts";
import { type PortConfig, PortConfig_PublishMode } from "../../../proto/gen/specs.ts";
import { printPort } from "../../../proto/model/port.ts";
import { PortCounters, countedPort } from "../counters/port-counters.ts";
import { redirectFlows } from "../flows/flow-table.ts";
import type { ContainerPort } from "../flows/port-flows.ts";
import { type BridgeGuests, GUEST_VETH } from "./guests.ts";
import { speaksV6 } from "./host-v6.ts";
import { KernelNetwork, type WantedNetwork } from "./kernel.ts";
import { LoopbackRelay } from "./loopback-relay.ts";
import type { Pair } from "../mesh/mesh-plan.ts";
import { PortClaims } from "./port-claims.ts";
import { ReservationFile, type Reserved } from "./reservations.ts";
import { type PortElement, type Subnets, portElements } from "./rules.ts";
import { CANDIDATES, addressAt, gatewayOf, nextAddress, offsetOf, parseSubnet, routesOf } from "./subnet.ts";
import { CANDIDATES_V6, isFreeV6, routesV6Of } from "./subnet-v6.ts";

export interface NodeNetworkOptions {
  /** `<state>/network`. */
  readonly dir: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Absent: tsswarm0. */
  readonly bridge?: string;
  /** CIDR form; absent: the first candidate that overlaps no route of the host. */
  readonly subnet?: string;
}

export interface TaskNetwork {
  /** CIDR form. */
  readonly addresses: readonly string[];
  readonly gateway: string;
  /** As published: every port set. */
  readonly ports: readonly PortConfig[];
}

/** How often the kernel is looked at for what somebody else changed: `ufw reload` shuts containers off until then. */
const CHECK_MS = 10_000;
const VETH_NAME_LENGTH = 15;
const PREFIX_V6 = 64;

export class NodeNetwork {
  readonly #options: NodeNetworkOptions;
  readonly #bridge: string;
  readonly #file: ReservationFile;
  /** For the other parts of the node's network too; it ends with this one. */
  readonly worker: NetworkWorker = new NetworkWorker();
  readonly claims: PortClaims = new PortClaims({ worker: this.worker });
  readonly counters: PortCounters;
  readonly #relay: LoopbackRelay;
  readonly #kernel: KernelNetwork;
  #reserved: Map<string, Reserved> = new Map();
  /** Those of the reserved whose veth and ports are to be in the kernel. */
  readonly #attached: Set<string> = new Set();
  /** Undefined: not started. */
  #subnet: IpRange | undefined;
  /** CIDR form; undefined: containers have no IPv6 by the bridge. */
  #subnetV6: string | undefined;
  #lastOffset = 0;
  #guests: BridgeGuests | undefined;
  /** It starts and stops for one caller at a time. */
  readonly #turn: Slots = new Slots(1);
  #stopCheck: () => void = () => undefined;
  #checking: Promise<void> = Promise.resolve();

  constructor(options: NodeNetworkOptions) {
    this.#options = options;
    this.#bridge = options.bridge ?? "tsswarm0";
    this.#file = new ReservationFile(options);
    const onClosed = (table: string): void => options.logger.warn(closedFirewall(table));
    this.#kernel = new KernelNetwork({ worker: this.worker, bridge: this.#bridge, onClosed });
    this.counters = new PortCounters({ worker: this.worker, logger: options.logger });
    this.#relay = new LoopbackRelay(options);
  }

  /** Makes what is missing and adopts what is there. Again is nothing. */
  async start(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await this.#turn.run(() => this.#start(), signal);
  }

  /** From now on it is theirs too, and stays when tasks need it no more. */
  host(guests: BridgeGuests): void {
    this.#guests = guests;
  }

  /** The next free address, in CIDR form. It is taken for as long as the guests say that they have it. */
  lend(): string {
    const subnet = this.#started();
    return `${this.#nextAddress(subnet)}/${subnet.prefix}`;
  }

  /** Its device, and its IPv4 subnet in CIDR form. */
  describe(): { readonly name: string; readonly subnet: string } {
    return { name: this.#bridge, subnet: printCidr(this.#started()) };
  }

  /** Call it after the rules of these ports have changed. */
  redirectFlows(ports: readonly ContainerPort[]): Promise<void> {
    return redirectFlows({ worker: this.worker, logger: this.#options.logger }, ports);
  }

  reservedFor(taskId: string): TaskNetwork | undefined {
    const reserved = this.#reserved.get(taskId);
    return reserved && this.#subnet && this.#view(reserved, this.#subnet);
  }

  async #start(): Promise<void> {
    if (this.#subnet !== undefined) return;
    const saved = await this.#file.read();
    const subnet = await this.#chooseSubnet(saved.subnet, saved.reserved.size > 0);
    this.#subnetV6 = await this.#chooseSubnetV6(saved.subnetV6, saved.reserved.size > 0);
    this.#reserved = new Map(saved.reserved);
    this.#lastOffset = saved.lastOffset;
    // A veth goes with its container's namespace: whose is there was attached and lives.
    const veths = new Set(await this.#kernel.veths());
    this.#attached.clear();
    for (const taskId of this.#reserved.keys()) if (veths.has(vethName(taskId))) this.#attached.add(taskId);
    await this.#build(subnet);
    for (const [taskId, { ports }] of this.#reserved) for (const port of ports) await this.#keep(port, taskId);
    this.#subnet = subnet;
    await this.#followPorts();
    this.#checkLater();
  }

  /** An address and the ports, taken until `detach`. Throws FailedPrecondition naming the port and who has it. */
  async reserve(task: { readonly taskId: string; readonly ports: readonly PortConfig[] }): Promise<TaskNetwork> {
    const subnet = this.#started();
    const { taskId } = task;
    const known = this.#reserved.get(taskId);
    if (known !== undefined) return this.#view(known, subnet);
    const wanted = task.ports.filter((port) => port.publishMode === PortConfig_PublishMode.HOST);
    // Noted before anything is waited for, so that two tasks never get the same.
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

  /** Wires the container's namespace up and publishes its ports. `pid`: a process in it. */
  async attach(taskId: string, pid: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const subnet = this.#started();
    const reserved = this.#reserved.get(taskId);
    if (reserved === undefined)
      throw new SwarmError("FailedPrecondition", `task ${taskId} has no address reserved on this node`);
    const name = vethName(taskId);
    await this.#kernel.unplug(name);
    const subnets = this.#subnetsOf(subnet);
    const { v6 } = await this.#kernel.plug({ name, pid, address: pairOf(reserved), subnets });
    if (v6 === undefined && reserved.addressV6 !== undefined) {
      this.#reserved.set(taskId, { address: reserved.address, ports: reserved.ports });
      await this.#save();
    }
    this.#attached.add(taskId);
    await this.#kernel.publish(this.#elementsOf(taskId));
    await this.redirectFlows(this.#portsOf(taskId));
    await this.#followPorts();
  }

  /** Nothing but the ports of this node leads to a container, and who comes there is served until its end. */
  withdraw(_taskId: string, _signal: AbortSignal): Promise<void> {
    return Promise.resolve();
  }

  /** Ports, veth and address are free again. Call it when the container has ended; what is not there is no error. */
  async detach(taskId: string, _signal: AbortSignal): Promise<void> {
    const reserved = this.#reserved.get(taskId);
    if (reserved === undefined) return;
    const elements = this.#elementsOf(taskId);
    this.#attached.delete(taskId);
    await this.#followPorts();
    await this.#kernel.withdraw(elements);
    await this.redirectFlows(reserved.ports.map((port) => ({ port, addresses: [] })));
    await this.#kernel.unplug(vethName(taskId));
    for (const port of reserved.ports) await this.claims.release(port, taskId);
    this.#reserved.delete(taskId);
    await this.#save().catch((error: unknown) => {
      // A full disk must not prevent a removal. The next save, or the next daemon's `reconcile`, drops the entry.
      if (!isSwarmError(error, "ResourceExhausted")) throw error;
    });
  }

  /** Gives back what belongs to none of these, takes veths away that belong to nobody, and repairs the rest. */
  async reconcile(live: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    await this.#keepOnly(live, signal);
    await this.#check();
  }

  async #keepOnly(live: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    for (const taskId of [...this.#reserved.keys()]) if (!live.has(taskId)) await this.detach(taskId, signal);
    const known = new Set([...this.#reserved.keys()].map(vethName));
    for (const name of await this.#kernel.veths()) {
      if (known.has(name) || name.startsWith(GUEST_VETH)) continue;
      this.#options.logger.warn("a veth on the bridge belongs to no container; it is taken away", { veth: name });
      await this.#kernel.unplug(name);
    }
  }

  /** `remove` takes bridge, table and our rules in the host's firewall away, or only what tasks have where there are guests. */
  stop(options: { readonly remove: boolean }, signal: AbortSignal): Promise<void> {
    return this.#turn.run(
      () =>
        options.remove && this.#guests !== undefined ? this.#keepOnly(new Set(), signal) : this.#stop(options, signal),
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
    }
    this.#subnet = undefined;
    await this.#relay.close();
    await this.claims.releaseAll();
    await this.worker.stop();
  }

  /** The configured one; else the one of last time, which containers that run are bound to; else one that nothing overlaps. */
  async #chooseSubnet(saved: string | undefined, inUse: boolean): Promise<IpRange> {
    if (this.#options.subnet !== undefined) return parseSubnet(this.#options.subnet);
    const [guest] = this.#guests?.addresses() ?? [];
    const theirs = guest && CANDIDATES.map(parseSubnet).find((each) => overlaps(each, toIpRange(guest)));
    if (typeof theirs === "object") return theirs;
    const others = (this.#guests?.subnets() ?? []).filter((each) => !each.includes(":")).map(parseSubnet);
    const routes = [...others, ...routesOf(await readFile("/proc/thread-self/net/route", "utf8"), this.#bridge)];
    const isFree = (text: string): boolean => !routes.some((route) => overlaps(route, parseSubnet(text)));
    if (saved !== undefined && (inUse || isFree(saved))) return parseSubnet(saved);
    const free = CANDIDATES.find(isFree);
    if (free === undefined)
      throw new SwarmError(
        "FailedPrecondition",
        "every subnet that could be this node's overlaps a route of the host; choose one",
      );
    return parseSubnet(free);
  }

  /** As the IPv4 one; but where there is none, all goes on without. */
  async #chooseSubnetV6(saved: string | undefined, inUse: boolean): Promise<string | undefined> {
    if (!(await speaksV6())) return undefined;
    const routes = routesV6Of(await readFile("/proc/thread-self/net/ipv6_route", "utf8"), this.#bridge);
    if (saved !== undefined && (inUse || isFreeV6(saved, routes))) return saved;
    const free = CANDIDATES_V6.find((subnet) => isFreeV6(subnet, routes));
    if (free === undefined)
      this.#options.logger.warn(
        "every IPv6 subnet that could be this node's overlaps a route of the host; containers have IPv4 alone",
      );
    return free;
  }

  /** After a restart the container is running whoever has the port now: it is told, and the redirection wins. */
  async #keep(port: PortConfig, taskId: string): Promise<void> {
    const reason = await this.claims.keep(port, taskId);
    if (reason === undefined) return;
    this.#options.logger.warn("a published port is taken by another program, which will hear nothing", {
      port: printPort(port),
      reason,
    });
  }

  /** Compares at once what is looked at now and then. */
  mend(): Promise<void> {
    this.#checking = this.#checking.catch(() => undefined).then(() => this.#check());
    return this.#checking;
  }

  #checkLater(): void {
    this.#stopCheck = this.#options.clock.after(CHECK_MS, () => {
      this.#checking = this.#check()
        .catch((error: unknown) => {
          this.#options.logger.warn("the node's network could not be checked", { error: errorText(error) });
        })
        .finally(() => {
          if (this.#subnet !== undefined) this.#checkLater();
        });
    });
  }

  async #check(): Promise<void> {
    const subnet = this.#started();
    const changed = await this.#kernel.drift(this.#wanted(subnet));
    if (changed.length > 0) {
      this.#options.logger.warn("somebody else changed part of the node's network; it is made again", {
        what: changed.join(", "),
      });
      await this.#build(subnet);
      await this.counters.mend();
    } else if ((await this.#kernel.firewall.pass()) > 0) {
      this.#options.logger.info("the host's firewall is told to let containers pass");
    }
    await this.#followPorts();
  }

  async #build(subnet: IpRange): Promise<void> {
    await this.#kernel.build(() => this.#wanted(subnet));
    await this.redirectFlows([...this.#attached].flatMap((taskId) => this.#portsOf(taskId)));
  }

  #portsOf(taskId: string): readonly ContainerPort[] {
    const reserved = this.#reserved.get(taskId);
    if (reserved === undefined) return [];
    const addresses = [reserved.address, reserved.addressV6 ?? []].flat();
    return reserved.ports.map((port) => ({ port, addresses }));
  }

  #wanted(subnet: IpRange): WantedNetwork {
    const attached = [...this.#attached];
    const elements = attached.flatMap((taskId) => this.#elementsOf(taskId));
    return { subnets: this.#subnetsOf(subnet), elements, veths: new Set(attached.map(vethName)) };
  }

  #subnetsOf(subnet: IpRange): Subnets {
    return { v4: printCidr(subnet), v6: this.#subnetV6 };
  }

  #elementsOf(taskId: string): readonly PortElement[] {
    const reserved = this.#reserved.get(taskId);
    if (reserved === undefined) return [];
    const { v4, v6 } = pairOf(reserved);
    const address = v6 === undefined || this.#subnetV6 === undefined ? { v4 } : { v4, v6 };
    return reserved.ports.flatMap((port) => portElements(port, address));
  }

  /** Published ports are counted, and answer on [::1] too. */
  async #followPorts(): Promise<void> {
    const ports = [...this.#attached].flatMap((containerId) =>
      (this.#reserved.get(containerId)?.ports ?? []).map((port) => countedPort(port, { containerId })),
    );
    await Promise.all([this.counters.count("host", ports), this.#relay.serve(ports)]);
  }

  #started(): IpRange {
    if (this.#subnet === undefined) throw new SwarmError("Unavailable", "the node's network is not started");
    return this.#subnet;
  }

  #nextAddress(subnet: IpRange): string {
    const taken = new Set(this.#guests?.addresses());
    for (const { address } of this.#reserved.values()) taken.add(address);
    const address = nextAddress(subnet, { last: this.#lastOffset, taken });
    this.#lastOffset = offsetOf(subnet, address);
    return address;
  }

  #view(reserved: Reserved, subnet: IpRange): TaskNetwork {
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

function pairOf({ address, addressV6: v6 }: Reserved): Pair {
  return v6 === undefined ? { v4: address } : { v4: address, v6 };
}

/** The host's end of a container's veth; interface names have at most 15 letters. */
function vethName(taskId: string): string {
  return `ts${taskId}`.slice(0, VETH_NAME_LENGTH);
}
