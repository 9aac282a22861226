// Overlay networks, which connect containers across nodes. A network exists in the kernel while a local container is
// attached to it. plan.ts computes the desired state and kernel.ts applies it.

import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { NetworkWorker } from "../../../native/index.ts";
import { errnoOf, isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { OverlayKernel } from "./kernel.ts";
import { RoundRobinBatches } from "../round-robin-batches.ts";
import { deviceOf, isOverlay } from "./plan.ts";
import { OverlayPlanner } from "./planner.ts";
import {
  type NetworkComponent,
  type NetworkTable,
  type StopOptions,
  type TableChanges,
  type AttachedNetwork,
  type NetworkSandbox,
  hasProcessExited,
} from "../component.ts";
import type { LocalDataPath } from "../path/source-address.ts";
import { tunnelPath } from "../tunnel/access.ts";

export interface OverlayOptions {
  readonly worker: NetworkWorker;
  /** Where namespaces are pinned. Private to this daemon and cleared by a reboot. */
  readonly dir: string;
  readonly nodeId: string;
  /** Whether the kernel supports macvlan. Detected if absent. */
  readonly hasMacvlan?: boolean;
  readonly dataPath: LocalDataPath;
}

/** Name prefix of pinned namespaces. The network ID follows. */
const PIN = "overlay-";
/** Errnos for a namespace whose process has exited. Its container will be detached soon. */
const ENDED = new Set(["ENOENT", "ESRCH"]);

interface Plugging {
  /** A process in the container's namespace. */
  readonly pid: number;
  readonly table: NetworkTable;
}

export class Overlay implements NetworkComponent {
  readonly name = "overlay";
  readonly #options: OverlayOptions;
  /** Keyed by network ID. */
  readonly #kernels: Map<string, OverlayKernel> = new Map();
  /** The latest entry of each network in the kernel. An attachment has the one from when its container started. */
  readonly #networks: Map<string, NetworkEntry> = new Map();
  readonly #attached: Map<string, NetworkSandbox> = new Map();
  readonly #checked = new RoundRobinBatches(this.#attached);
  readonly #plans: OverlayPlanner;
  /** While set, a network may have containers that are not attached yet. */
  #isTableFromDisk = false;

  constructor(options: OverlayOptions) {
    this.#options = options;
    this.#plans = new OverlayPlanner(options.nodeId);
  }

  /** Keeps the networks of tasks that a previous daemon attached. */
  async start(table: NetworkTable, signal: AbortSignal): Promise<void> {
    const { dir } = this.#options;
    const pins = existsSync(dir) ? await readdir(dir) : [];
    for (const pin of pins.filter((name) => name.startsWith(PIN))) this.#kernelOf(pin.slice(PIN.length));
    this.#plans.follow(table);
    await this.#follow(table, signal);
  }

  async attach(wiring: NetworkSandbox, table: NetworkTable, signal: AbortSignal): Promise<void> {
    const attachments = wiring.attachments.filter(({ network }) => isOverlay(network));
    if (attachments.length === 0) return;
    this.#attached.set(wiring.containerId, { ...wiring, attachments });
    this.#plans.follow(table);
    for (const attachment of attachments) {
      signal.throwIfAborted();
      await this.#plug(attachment, { pid: wiring.pid, table });
      const device = deviceOf(attachment);
      if (device !== undefined) await this.#kernelOf(attachment.network.id).note(device, wiring.pid);
    }
  }

  /** Deletes the container's interfaces, and any network that it was the last to use. */
  async detach(containerId: string, signal: AbortSignal): Promise<void> {
    const wiring = this.#attached.get(containerId);
    if (!this.#attached.delete(containerId) || wiring === undefined) return;
    const used = this.#used();
    for (const attachment of wiring.attachments) {
      signal.throwIfAborted();
      const { id } = attachment.network;
      const device = deviceOf(attachment);
      if (!used.has(id) && !this.#isTableFromDisk) await this.#remove(id);
      else if (device !== undefined) await this.#kernels.get(id)?.unplug(device);
    }
  }

  async apply(table: NetworkTable, changes: TableChanges, signal: AbortSignal): Promise<void> {
    this.#plans.follow(table, changes);
    await this.#follow(table, signal);
  }

  async repair(table: NetworkTable, signal: AbortSignal): Promise<readonly string[]> {
    const found: string[] = [];
    this.#plans.follow(table);
    for (const [id, kernel] of this.#kernels) {
      signal.throwIfAborted();
      const network = table.networks.get(id);
      if (network === undefined) continue;
      await this.#update(network, table);
      found.push(...(await kernel.follow(this.#plans.plan(network))));
    }
    for (const { pid, attachments } of this.#checked.next())
      for (const attachment of attachments) {
        signal.throwIfAborted();
        found.push(...(await this.#repairAttachment(attachment, { pid, table })));
      }
    return found;
  }

  /** An encrypted network does not depend on the data path address, so a replacement adopts it. */
  async stop({ isReplaced = false, remove }: StopOptions, _signal: AbortSignal): Promise<void> {
    for (const [id, kernel] of [...this.#kernels])
      if (remove && !(isReplaced && kernel.isEncrypted)) await this.#remove(id);
    this.#kernels.clear();
    this.#networks.clear();
    this.#attached.clear();
  }

  /** Removes unused networks. A network with an attached container is kept even if it has left the table. */
  async #follow(table: NetworkTable, signal: AbortSignal): Promise<void> {
    const used = new Set([...this.#used(), ...this.#plans.used()]);
    const errors: unknown[] = [];
    this.#isTableFromDisk = table.isFromDisk === true;
    for (const id of this.#kernels.keys()) {
      signal.throwIfAborted();
      if (!used.has(id) && this.#isTableFromDisk) continue;
      const network = table.networks.get(id);
      // One network's failure must not leave another unencrypted.
      const done = used.has(id) ? network && this.#update(network, table) : this.#remove(id);
      await done?.catch((error: unknown) => errors.push(error));
    }
    if (errors.length > 0) throw errors[0];
  }

  /** Turning encryption on or off replaces the VXLAN device, and with it the containers' interfaces. */
  async #update(network: NetworkEntry, table: NetworkTable): Promise<void> {
    const plan = this.#plans.plan(network);
    const kernel = this.#kernelOf(network.id);
    const isOutdated = kernel.isOutdated(plan);
    this.#networks.set(network.id, network);
    await kernel.change(plan, this.#plans.takeChanged(network.id));
    if (!isOutdated) return;
    for (const { attachments, pid } of this.#attached.values())
      for (const attachment of attachments)
        if (attachment.network.id === network.id) await this.#repairAttachment(attachment, { pid, table });
  }

  async #plug(attachment: AttachedNetwork, { pid, table }: Plugging): Promise<readonly string[]> {
    const { id } = attachment.network;
    const network = table.networks.get(id) ?? this.#networks.get(id) ?? attachment.network;
    const device = deviceOf(attachment);
    if (device === undefined) throw preconditionError(`task has no IPv4 address on network ${network.name}`);
    await this.#update(network, table);
    return this.#kernelOf(id).plug(device, { pid, plan: this.#plans.plan(network) });
  }

  async #repairAttachment(attachment: AttachedNetwork, { pid, table }: Plugging): Promise<readonly string[]> {
    try {
      return await this.#plug(attachment, { pid, table });
    } catch (error) {
      if (isSwarmError(error) && (ENDED.has(errnoOf(error) ?? "") || hasProcessExited(pid))) return [];
      throw error;
    }
  }

  #used(): ReadonlySet<string> {
    return new Set(
      [...this.#attached.values()].flatMap(({ attachments }) => attachments.map(({ network }) => network.id)),
    );
  }

  #kernelOf(networkId: string): OverlayKernel {
    const known = this.#kernels.get(networkId);
    if (known !== undefined) return known;
    const { dir } = this.#options;
    const made = new OverlayKernel({
      ...this.#options,
      tunnel: tunnelPath(dir),
      path: join(dir, `${PIN}${networkId}`),
    });
    this.#kernels.set(networkId, made);
    return made;
  }

  async #remove(networkId: string): Promise<void> {
    await this.#kernels.get(networkId)?.remove();
    this.#kernels.delete(networkId);
    this.#networks.delete(networkId);
  }
}
