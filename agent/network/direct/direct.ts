// Direct networks (`--opt tsswarm.datapath=direct`), which route container packets to the destination node without
// encapsulation. plan.ts computes the desired state and kernel.ts applies it.

import type { NetworkWorker } from "../../../native/index.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { stripPrefixLength } from "../../../proto/base/ip.ts";
import { DirectKernel } from "./kernel.ts";
import { type DirectPlan, type Uplink, directsOf, isDirectEntry, planDirect } from "./plan.ts";
import { pairOf } from "../mesh/plan.ts";
import {
  type NetworkComponent,
  type NetworkTable,
  type TableChanges,
  type AttachedNetwork,
  type NetworkSandbox,
  hasProcessExited,
} from "../component.ts";

export interface DirectOptions {
  readonly worker: NetworkWorker;
  readonly nodeId: string;
  /** The address that other nodes route this node's container traffic to. */
  readonly dataPath: { readonly addr: string };
}

const EMPTY: DirectPlan = { routes: new Map(), own: new Set(), beyond: [] };
const NOWHERE: Uplink = { index: 0, address: "0.0.0.0/32", mtu: 0 };

export class DirectNetworks implements NetworkComponent {
  readonly name = "direct";
  readonly #options: DirectOptions;
  readonly #kernel: DirectKernel;
  readonly #attached: Map<string, NetworkSandbox> = new Map();
  #table: NetworkTable | undefined;
  /** Whether the kernel may hold state for direct networks. */
  #isUsed = true;

  constructor(options: DirectOptions) {
    this.#options = options;
    this.#kernel = new DirectKernel(options);
  }

  async start(table: NetworkTable, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.#isUsed = await this.#kernel.isThere();
    await this.#follow(table);
  }

  /**
   * Throws FailedPrecondition if another node on the network is behind a router, or if this node's data path address is
   * not local.
   */
  async attach(wiring: NetworkSandbox, table: NetworkTable, signal: AbortSignal): Promise<void> {
    const attachments = wiring.attachments.filter(({ network }) => isDirectEntry(network));
    if (attachments.length === 0) return;
    const uplink = await this.#uplink();
    if (uplink === undefined)
      throw preconditionError(
        `network ${attachments[0]?.network.name ?? ""} uses the direct datapath, but the data path address ${this.#options.dataPath.addr} is not an IPv4 address of any interface on this node; create the network without --opt tsswarm.datapath`,
      );
    const used = new Set(attachments.map(({ network }) => network.id));
    const { beyond } = planDirect(table, { used, nodeId: this.#options.nodeId, uplink });
    if (beyond.length > 0)
      throw preconditionError(
        `network ${attachments[0]?.network.name ?? ""} uses the direct datapath, which requires all nodes to be on the same subnet, but this node reaches ${beyond.slice(0, 8).join(", ")} only through a router; constrain the service to nodes on one subnet, or create the network without --opt tsswarm.datapath`,
      );
    this.#attached.set(wiring.containerId, { ...wiring, attachments });
    await this.#follow(table);
    for (const attachment of attachments) {
      signal.throwIfAborted();
      await this.#plug(attachment, { pid: wiring.pid, uplink });
    }
  }

  async detach(containerId: string, signal: AbortSignal): Promise<void> {
    const wiring = this.#attached.get(containerId);
    if (!this.#attached.delete(containerId) || wiring === undefined) return;
    for (const attachment of wiring.attachments) {
      signal.throwIfAborted();
      // Another container may have the address by now.
      if (!this.#addresses().has(addressOf(attachment))) await this.#kernel.unplug(addressOf(attachment));
    }
    if (this.#table !== undefined) await this.#follow(this.#table);
  }

  async apply(table: NetworkTable, _changes: TableChanges, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await this.#follow(table);
  }

  async repair(table: NetworkTable, signal: AbortSignal): Promise<readonly string[]> {
    const found = [...(await this.#follow(table))];
    const uplink = await this.#uplink();
    if (uplink === undefined) return found;
    for (const { pid, attachments } of this.#attached.values())
      for (const attachment of attachments) {
        signal.throwIfAborted();
        found.push(...(await this.#repairAttachment(attachment, { pid, uplink })));
      }
    return found;
  }

  async stop({ remove }: { readonly remove: boolean }, _signal: AbortSignal): Promise<void> {
    if (remove) await this.#kernel.remove();
    this.#attached.clear();
  }

  /** Returns a description of each difference from the table. */
  async #follow(table: NetworkTable): Promise<readonly string[]> {
    this.#table = table;
    const { nodeId } = this.#options;
    const attached = [...this.#attached.values()].flatMap(({ attachments }) =>
      attachments.map(({ network }) => network.id),
    );
    const used = new Set([...attached, ...directsOf(table, nodeId)]);
    if (used.size === 0) {
      if (table.isFromDisk === true) return [];
      if (this.#isUsed) await this.#kernel.remove();
      this.#isUsed = false;
      return [];
    }
    this.#isUsed = true;
    const uplink = await this.#uplink();
    const plan = uplink === undefined ? EMPTY : planDirect(table, { used, nodeId, uplink });
    // Any other veth belongs to a container that exited while the daemon was down.
    const kept = new Set([...plan.own, ...this.#addresses()]);
    if (table.isFromDisk !== true)
      for (const address of await this.#kernel.plugged()) if (!kept.has(address)) await this.#kernel.unplug(address);
    return this.#kernel.follow(plan, uplink ?? NOWHERE);
  }

  async #plug(
    attachment: AttachedNetwork,
    { pid, uplink }: { readonly pid: number; readonly uplink: Uplink },
  ): Promise<readonly string[]> {
    const { interfaceName, network } = attachment;
    const subnet = pairOf(network.subnets)?.v4 ?? "";
    const mtu = network.mtu > 0 ? Math.min(network.mtu, uplink.mtu) : uplink.mtu;
    const veth = { address: addressOf(attachment), subnet, mtu, interfaceName, pid };
    return this.#kernel.plug({ ...veth, uplink: uplink.address, isInternal: network.internal });
  }

  async #repairAttachment(
    attachment: AttachedNetwork,
    to: { readonly pid: number; readonly uplink: Uplink },
  ): Promise<readonly string[]> {
    try {
      return await this.#plug(attachment, to);
    } catch (error) {
      if (hasProcessExited(to.pid)) return [];
      throw error;
    }
  }

  #uplink(): Promise<Uplink | undefined> {
    return this.#kernel.uplink(this.#options.dataPath.addr);
  }

  #addresses(): ReadonlySet<string> {
    return new Set([...this.#attached.values()].flatMap(({ attachments }) => attachments.map(addressOf)));
  }
}

/** Returns the IPv4 address without its prefix length. */
function addressOf({ network, addresses }: AttachedNetwork): string {
  const pair = pairOf(addresses.map(stripPrefixLength));
  if (pair === undefined) throw preconditionError(`task has no IPv4 address on network ${network.name}`);
  return pair.v4;
}
