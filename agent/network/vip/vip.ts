// Virtual IPs of services. Rules in each container's namespace balance connections to a service across its tasks in
// round-robin order. A container only gets rules for the services that it looks up or sends a packet to, so a change
// affects only the containers that use it.

import { type NetworkWorker, PacketListener, type QueuedPacket, statements } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { hasErrno, unavailable } from "../../../proto/base/errors.ts";
import { covers, parseAddress, parseCidr, stripPrefixLength } from "../../../proto/base/ip.ts";
import { isDirectEntry } from "../direct/plan.ts";
import { AddressDirectory, type AddressTarget, type CallerGroup } from "../direct/address-directory.ts";
import { RoundRobinBatches } from "../round-robin-batches.ts";
import { isMacvlan } from "../device/macvlan.ts";
import { isOverlay } from "../overlay/plan.ts";
import type { NetworkComponent, NetworkTable, TableChanges, AttachedNetwork, NetworkSandbox } from "../component.ts";
import { NO_CHANGES } from "../table/change-tracker.ts";
import { LOOKUP_QUEUE, type QueueKind } from "./queue-rules.ts";
import type { VipClient } from "./client.ts";
import { VipNamespace } from "./namespace.ts";

export interface VirtualAddressesOptions {
  readonly clock: Clock;
  readonly worker: NetworkWorker;
  readonly nodeId: string;
  /** Whether the kernel supports packet queues. Detected if absent. */
  readonly hasQueue?: boolean;
  /** Leaves the packet queues alone. Each can have only one listener, and a daemon may start at any time. */
  readonly isStandIn?: boolean;
}

interface AttachedContainer {
  readonly wiring: NetworkSandbox;
  readonly space: VipNamespace;
  readonly client: VipClient;
  /** Stops listening for its queued packets. */
  stopListening: (() => void) | undefined;
}

/** How many hex digits of the container ID determine its round-robin offset. */
const TURN_DIGITS = 6;
/** Errnos that netlink returns if the kernel lacks nfnetlink_queue. */
const NO_QUEUES: ReadonlySet<string> = new Set(["EINVAL", "EOPNOTSUPP", "ENOENT"]);
const HOST: AddressTarget = { kind: "task" };

export class VirtualAddresses implements NetworkComponent {
  readonly name = "virtual addresses";
  readonly #options: VirtualAddressesOptions;
  readonly #directory: AddressDirectory;
  readonly #listener: PacketListener;
  readonly #containers = new Map<string, AttachedContainer>();
  /** The containers that track each address. */
  readonly #knowing = new Map<string, Set<AttachedContainer>>();
  readonly #checked = new RoundRobinBatches<string, AttachedContainer>(this.#containers);
  /**
   * The queue mechanisms that the kernel may support, best first. If there are none, every container gets rules for
   * every service.
   */
  #queues: readonly QueueKind[];

  constructor(options: VirtualAddressesOptions) {
    this.#options = options;
    this.#directory = new AddressDirectory(options.nodeId);
    this.#listener = new PacketListener(options.worker);
    this.#queues = options.hasQueue === false ? [] : statements.QUEUE_KINDS;
  }

  /** The rules live in the containers' namespaces and are checked when each container is attached again. */
  start(table: NetworkTable, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.#directory.follow(table, NO_CHANGES);
    return Promise.resolve();
  }

  async attach(wiring: NetworkSandbox, table: NetworkTable, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const attachments = wiring.attachments.filter(({ network }) =>
      [isOverlay, isDirectEntry, isMacvlan].some((each) => each(network)),
    );
    if (attachments.length === 0) return;
    // A node without containers on cluster networks does not need this code.
    const { VipClient, recoverUsedAddresses } = await import("./client.ts");
    await this.#follow(table, NO_CHANGES);
    const { containerId } = wiring;
    const container = this.#containers.get(containerId) ?? this.#make({ ...wiring, attachments }, VipClient);
    const before = this.#containers.has(containerId) ? [] : await recoverUsedAddresses(container.space);
    this.#containers.set(containerId, container);
    await this.#begin(container, before);
  }

  /** The rules are deleted with the container's namespace. */
  detach(containerId: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const container = this.#containers.get(containerId);
    if (container !== undefined) this.#leave(container);
    return Promise.resolve();
  }

  async apply(table: NetworkTable, changes: TableChanges, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await this.#follow(table, changes);
  }

  /** As in Resolver. */
  async lead(containerId: string, addresses: readonly string[]): Promise<readonly string[]> {
    return (await this.#containers.get(containerId)?.client.resolve(addresses)) ?? [];
  }

  async repair(_table: NetworkTable, signal: AbortSignal): Promise<readonly string[]> {
    const found: string[] = [];
    for (const { client, wiring } of this.#checked.next()) {
      signal.throwIfAborted();
      if (await client.repair()) found.push(`the virtual IP rules of task ${wiring.taskId}`);
    }
    return found;
  }

  async stop({ remove }: { readonly remove: boolean }, _signal: AbortSignal): Promise<void> {
    for (const container of [...this.#containers.values()]) {
      this.#leave(container);
      if (remove) await container.client.removeRules();
    }
  }

  #make(wiring: NetworkSandbox, Client: typeof VipClient): AttachedContainer {
    const space = new VipNamespace({ worker: this.#options.worker, pid: wiring.pid });
    const client: VipClient = new Client({
      space,
      clock: this.#options.clock,
      turn: turnOf(wiring.containerId),
      meaningOf: (address) => this.#meaningFor(wiring.attachments, address),
      callerGroups: () => this.#callersFor(wiring.attachments),
      onKnown: (address, knows) => this.#note(container, { address, knows }),
    });
    const container: AttachedContainer = { wiring, space, client, stopListening: undefined };
    return container;
  }

  #leave(container: AttachedContainer): void {
    container.stopListening?.();
    this.#containers.delete(container.wiring.containerId);
    for (const address of container.client.addresses) this.#note(container, { address, knows: false });
  }

  #note(container: AttachedContainer, { address, knows }: { readonly address: string; readonly knows: boolean }): void {
    const knowing = this.#knowing.get(address) ?? new Set<AttachedContainer>();
    if (knows) this.#knowing.set(address, knowing.add(container));
    else if (knowing.delete(container) && knowing.size === 0) this.#knowing.delete(address);
  }

  /** Installs the rules with the best queue mechanism that the kernel supports, which is detected once. */
  async #begin(container: AttachedContainer, before: readonly string[]): Promise<void> {
    const { attachments, isForwarder = false, taskId } = container.wiring;
    const subnets = attachments.flatMap(({ network }) => network.subnets);
    const all = (): readonly string[] => attachments.flatMap(({ network }) => this.#directory.addressesOn(network.id));
    // Forwarded packets are not queued, so their rules cannot be added on demand.
    const used = isForwarder ? [...before, ...all()] : before;
    if (this.#queues.length > 0 && !(await this.#listen(container))) this.#queues = [];
    while (this.#queues.length > 0) {
      const [queue] = this.#queues;
      const isTaken = await container.client.begin({ subnets, queue, isForwarder }, used);
      if (container.space.hasEnded) return;
      this.#queues = isTaken ? this.#queues.slice(0, 1) : this.#queues.slice(1);
      if (isTaken) return;
    }
    if (await container.client.begin({ subnets, queue: undefined, isForwarder }, [...before, ...all()])) return;
    throw unavailable(`the kernel rejected the virtual IP rules of task ${taskId}`);
  }

  /** Returns whether the kernel supports packet queues. */
  async #listen(container: AttachedContainer): Promise<boolean> {
    if (container.stopListening !== undefined || this.#options.isStandIn === true) return true;
    const { pid } = container.wiring;
    try {
      container.stopListening = await this.#listener.listen({ pid, queue: LOOKUP_QUEUE }, (packet) =>
        this.#onPacket(container, packet),
      );
      return true;
    } catch (error) {
      if (container.space.hasEnded) return true;
      if (hasErrno(error, ...NO_QUEUES)) return false;
      throw error;
    }
  }

  /** Holds a packet to a service until its rules are installed. Other packets are only recorded. */
  #onPacket({ client }: AttachedContainer, { destination, isOwn, source }: QueuedPacket): Promise<void> | undefined {
    if (!isOwn) {
      client.heard(source);
      return undefined;
    }
    // If the kernel rejects the rules, the next repair installs them.
    const learnt = client.learn([destination]).catch(() => undefined);
    return client.isTask(destination) ? undefined : learnt;
  }

  async #follow(table: NetworkTable, changes: TableChanges): Promise<void> {
    const changed = new Map<AttachedContainer, Set<string>>();
    const changedAddresses = this.#directory.follow(table, changes);
    for (const [networkId, addresses] of changedAddresses) {
      const everybody = [...this.#containers.values()].filter(
        ({ wiring }) => this.#queues.length === 0 || wiring.isForwarder === true,
      );
      for (const address of addresses)
        for (const container of new Set([...(this.#knowing.get(address) ?? []), ...everybody])) {
          if (container.wiring.attachments.every(({ network }) => network.id !== networkId)) continue;
          changed.getOrInsert(container, new Set()).add(address);
        }
    }
    // A source is translated by a connection's first packet, so callers cannot be added on demand.
    const receivers = [...this.#containers.values()].filter(({ wiring }) =>
      wiring.attachments.some(({ network }) => changedAddresses.has(network.id)),
    );
    const done = await Promise.allSettled([
      ...[...changed].map(([{ client }, addresses]) => client.change(addresses)),
      ...receivers.map(({ client }) => client.followCallers()),
    ]);
    for (const each of done) if (each.status === "rejected") throw each.reason;
  }

  /** The replicas of one service know each other by their own addresses. */
  #callersFor(attachments: readonly AttachedNetwork[]): readonly CallerGroup[] {
    return attachments.flatMap(({ addresses, network }) => {
      const own = addresses.map(stripPrefixLength);
      return this.#directory.callersOn(network.id).filter(({ tasks }) => !own.some((each) => tasks.includes(each)));
    });
  }

  /** A macvlan network has hosts other than tasks, so an unknown address there is treated as a live host. */
  #meaningFor(attachments: readonly AttachedNetwork[], address: string): AddressTarget | undefined {
    for (const { network } of attachments) {
      const meaning = this.#directory.meaningOf(network.id, address);
      if (meaning !== undefined) return meaning;
    }
    return attachments.some(({ network }) => isMacvlan(network) && isIn(network.subnets, address)) ? HOST : undefined;
  }
}

function isIn(subnets: readonly string[], address: string): boolean {
  const own = parseAddress(address);
  const ranges = subnets.map(parseCidr);
  return own !== undefined && ranges.some((range) => range !== undefined && covers(range, own));
}

function turnOf(containerId: string): number {
  const value = Number.parseInt(containerId.slice(0, TURN_DIGITS), 16);
  return Number.isNaN(value) ? 0 : value;
}
