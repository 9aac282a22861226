// The entries that were last sent to one node. Nodes, published services and their tasks are in every table, so a copy
// for each node would grow with the square of the cluster. Only the differences from one common table are stored.

import type { Entry } from "../../../../proto/model/network/entry-id.ts";
import type { EntryKey } from "./catalog.ts";

export class SentEntries {
  readonly #common: ReadonlyMap<EntryKey, Entry>;
  /** Undefined for a common entry that the node lacks. */
  readonly #differences = new Map<EntryKey, Entry | undefined>();

  /** Starts equal to `common`. Call `retain` before each change to `common`. */
  constructor(common: ReadonlyMap<EntryKey, Entry>) {
    this.#common = common;
  }

  get(key: EntryKey): Entry | undefined {
    return this.#differences.has(key) ? this.#differences.get(key) : this.#common.get(key);
  }

  set(key: EntryKey, entry: Entry | undefined): void {
    if (entry === this.#common.get(key)) this.#differences.delete(key);
    else this.#differences.set(key, entry);
  }

  /** Makes the entry independent of the common table until the next `set`. */
  retain(key: EntryKey): void {
    if (!this.#differences.has(key)) this.#differences.set(key, this.#common.get(key));
  }

  /** May include duplicates, and keys without an entry. */
  keys(): readonly EntryKey[] {
    return [...this.#common.keys(), ...this.#differences.keys()];
  }
}
