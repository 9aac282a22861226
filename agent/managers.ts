// The manager addresses that this node can dial. The list is stored on disk, so that the agent finds the cluster after
// a restart.

import { mkdir } from "node:fs/promises";
import { dirname } from "node:path";
import { writeAtomic } from "../proto/base/durable.ts";
import { errorText } from "../proto/base/errors.ts";
import { readJsonFile } from "../proto/base/json-file.ts";
import type { Logger } from "../proto/base/log.ts";
import type { Random } from "../proto/base/random.ts";

/** Limit on addresses accepted from a manager or from the file. */
const ADDRESSES_MAX = 64;

export class ManagerAddresses {
  readonly #path: string;
  readonly #random: Random;
  readonly #logger: Logger;
  /**
   * Maps each address to the sequence number of its last failure, or 0 for none. The least recently failed address is
   * picked.
   */
  readonly #failures = new Map<string, number>();
  #failureCount = 0;
  /**
   * The last address that worked. It is retained whatever the managers advertise, because a wrong list would cut the
   * node off permanently.
   */
  #worked: string | undefined;

  /** `path` is the path of managers.json. */
  constructor(options: { readonly path: string; readonly random: Random; readonly logger: Logger }) {
    this.#path = options.path;
    this.#random = options.random;
    this.#logger = options.logger;
  }

  /** Addresses as host:port. */
  get addresses(): string[] {
    return [...this.#failures.keys()];
  }

  /** Loads the stored list, and adds the addresses from the join (`first`). */
  async load(first: readonly string[]): Promise<void> {
    this.#set([...(await this.#read()), ...first]);
  }

  /** The address to dial next, or undefined if none is known. */
  pick(): string | undefined {
    const least = Math.min(...this.#failures.values());
    const best = this.addresses.filter((address) => this.#failures.get(address) === least);
    return best.length === 0 ? undefined : best[this.#random.int(0, best.length)];
  }

  failed(address: string): void {
    this.#failureCount += 1;
    if (this.#failures.has(address)) this.#failures.set(address, this.#failureCount);
  }

  worked(address: string): void {
    this.#worked = address;
    if (this.#failures.has(address)) this.#failures.set(address, 0);
  }

  /**
   * Applies a list received from a manager. An empty list is ignored, because it would cut the node off permanently.
   */
  async replace(given: readonly string[]): Promise<void> {
    if (given.length === 0) return;
    const before = this.addresses.sort().join();
    const addresses = [...new Set([...(this.#worked === undefined ? [] : [this.#worked]), ...given])];
    if ([...addresses].sort().join() === before) return;
    this.#set(addresses);
    try {
      await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
      await writeAtomic(this.#path, JSON.stringify({ managers: this.addresses }), { sync: false });
    } catch (error) {
      this.#logger.warn("failed to save the manager list", { error: errorText(error) });
    }
  }

  #set(addresses: readonly string[]): void {
    const kept = new Map(this.#failures);
    this.#failures.clear();
    for (const address of [...new Set(addresses)].slice(0, ADDRESSES_MAX)) {
      this.#failures.set(address, kept.get(address) ?? 0);
    }
  }

  async #read(): Promise<string[]> {
    const list = await readJsonFile(this.#path, {
      bestEffort: true,
      decode: ({ managers }) => managers,
      onDamaged: (error) => this.#logger.warn("failed to read the manager list", { error: errorText(error) }),
    });
    return Array.isArray(list) ? list.filter((item) => typeof item === "string") : [];
  }
}
