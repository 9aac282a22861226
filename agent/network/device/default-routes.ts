// The component that keeps tasks' default routes listed on eth0 (listed-route.ts). It comes last, because the others
// replace those routes and recreate interfaces.

import type { NetworkWorker } from "../../../native/index.ts";
import {
  type NetworkComponent,
  type NetworkSandbox,
  type NetworkTable,
  type TableChanges,
  hasProcessExited,
} from "../component.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";
import { RoundRobinBatches } from "../round-robin-batches.ts";
import { listOnEth0 } from "./listed-route.ts";

export class DefaultRoutes implements NetworkComponent {
  readonly name = "default routes";
  readonly #space: NamespaceClient;
  readonly #attached = new Map<string, NetworkSandbox>();
  readonly #checked = new RoundRobinBatches<string, NetworkSandbox>(this.#attached);

  constructor(worker: NetworkWorker) {
    this.#space = new NamespaceClient({ worker, path: "" });
  }

  start(): Promise<void> {
    return Promise.resolve();
  }

  async attach(sandbox: NetworkSandbox): Promise<void> {
    if (sandbox.listsRouteOnEth0 !== true) return;
    this.#attached.set(sandbox.containerId, sandbox);
    await this.#list(sandbox);
  }

  restoreRoutes(sandbox: NetworkSandbox): Promise<void> {
    return this.attach(sandbox);
  }

  detach(containerId: string): Promise<void> {
    this.#attached.delete(containerId);
    return Promise.resolve();
  }

  /** Turning a network's encryption on or off recreates its interfaces, which deletes their routes. */
  async apply(_table: NetworkTable, { networks }: TableChanges): Promise<void> {
    if (networks.size === 0) return;
    for (const sandbox of this.#attached.values())
      if (sandbox.attachments.some(({ network }) => networks.has(network.id))) await this.#list(sandbox);
  }

  async repair(): Promise<readonly string[]> {
    const found: string[] = [];
    for (const sandbox of this.#checked.next())
      if (await this.#list(sandbox)) found.push(`the default route of task ${sandbox.taskId}`);
    return found;
  }

  stop(): Promise<void> {
    this.#attached.clear();
    return Promise.resolve();
  }

  async #list({ pid }: NetworkSandbox): Promise<boolean> {
    try {
      return await listOnEth0(this.#space, pid);
    } catch (error) {
      if (hasProcessExited(pid)) return false;
      throw error;
    }
  }
}
