// Holds a node's network components and their attached containers. The components are created for this node's entry in
// the table, and recreated when it changes. Callers must serialize changes.

import { errorText, isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { NodeEntry } from "../../proto/gen/networks.ts";
import { OVERLAY_DRIVER } from "../../proto/model/network/driver.ts";
import type { NetworkComponent, NetworkTable, StopOptions, TableChanges, NetworkSandbox } from "./component.ts";

export interface NetworkComponentsOptions {
  readonly make: (self: NodeEntry) => readonly NetworkComponent[];
  readonly table: () => NetworkTable;
  readonly logger: Logger;
}

export class NetworkComponents {
  /** Keyed by container ID. */
  readonly attached: Map<string, NetworkSandbox> = new Map();
  readonly #options: NetworkComponentsOptions;
  #self: NodeEntry | undefined;
  /** The node entry that the components were created for. */
  #basis: NodeEntry | undefined;
  #parts: readonly NetworkComponent[] = [];

  constructor(options: NetworkComponentsOptions) {
    this.#options = options;
  }

  get all(): readonly NetworkComponent[] {
    return this.#parts;
  }

  /** This node's entry, once the components exist. */
  get self(): NodeEntry | undefined {
    return this.#self;
  }

  async admit(networkIds: readonly string[], signal: AbortSignal): Promise<void> {
    for (const part of this.#parts) await part.admit?.(this.#options.table(), signal, networkIds);
  }

  async attach(wiring: NetworkSandbox, signal: AbortSignal): Promise<void> {
    this.attached.set(wiring.containerId, wiring);
    for (const part of this.#parts) await part.attach(wiring, this.#options.table(), signal);
  }

  async restoreRoutes(containerId: string, signal: AbortSignal): Promise<void> {
    const wiring = this.attached.get(containerId);
    if (wiring !== undefined)
      for (const part of this.#parts) await part.restoreRoutes?.(wiring, this.#options.table(), signal);
  }

  async detach(containerId: string, signal: AbortSignal): Promise<void> {
    if (!this.attached.delete(containerId)) return;
    for (const part of this.#parts.toReversed()) await part.detach(containerId, signal);
  }

  async stop(options: StopOptions, signal: AbortSignal): Promise<void> {
    for (const part of this.#parts.toReversed()) await part.stop(options, signal);
    this.#parts = [];
    this.#self = this.#basis = undefined;
  }

  /** Returns whether the kernel and DNS now reflect the table. */
  async follow(self: NodeEntry | undefined, changes: TableChanges, signal: AbortSignal): Promise<boolean> {
    if (self === undefined || self.dataPathAddr === "") return false;
    const isNew = this.#basis === undefined || !sameNode(this.#basis, self, this.#options.table());
    if (isNew) await this.stop({ remove: true, isReplaced: true }, signal);
    this.#self = self;
    let followed = true;
    for (const part of isNew ? this.#make(self) : this.#parts) {
      try {
        if (isNew) await this.#begin(part, signal);
        else await part.apply(this.#options.table(), changes, signal);
      } catch (error) {
        signal.throwIfAborted();
        followed = false;
        this.#options.logger.error("failed to apply the network table; will retry", {
          part: part.name,
          error: errorText(error),
        });
      }
    }
    return followed;
  }

  /** Logs and returns the repairs. A failure is only logged, so that the other components are still repaired. */
  async repair(part: NetworkComponent, signal: AbortSignal): Promise<readonly string[]> {
    const { logger, table } = this.#options;
    try {
      const found = this.#parts.includes(part) ? await part.repair(table(), signal) : [];
      for (const what of found) logger.warn("repaired network state", { part: part.name, what });
      return found;
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      logger.warn("failed to check cluster networks", { part: part.name, error: errorText(error) });
      return [];
    }
  }

  #make(self: NodeEntry): readonly NetworkComponent[] {
    this.#basis = self;
    this.#parts = this.#options.make(self);
    return this.#parts;
  }

  async #begin(part: NetworkComponent, signal: AbortSignal): Promise<void> {
    await part.start(this.#options.table(), signal);
    for (const wiring of this.attached.values()) await part.attach(wiring, this.#options.table(), signal);
  }
}

/** Whether no network sends from the data path address, which can change at any time behind NAT. */
function isAllEncrypted({ networks }: NetworkTable): boolean {
  const overlays = [...networks.values()].filter(({ driver }) => driver === OVERLAY_DRIVER);
  return overlays.length > 0 && overlays.every(({ encrypted }) => encrypted);
}

function sameNode(a: NodeEntry, b: NodeEntry, table: NetworkTable): boolean {
  return (
    (a.dataPathAddr === b.dataPathAddr || isAllEncrypted(table)) &&
    a.dataPathPort === b.dataPathPort &&
    a.ingressAddresses.join() === b.ingressAddresses.join()
  );
}
