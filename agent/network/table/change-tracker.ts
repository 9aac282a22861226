// Remembers the entries of one kind that a component last saw, and reports each change with its old and new value. An
// update then costs time proportional to the change instead of the table. Pure.

import type { NetworkTable, TableChanges } from "../component.ts";

type Value<Kind extends keyof TableChanges> =
  NetworkTable[Kind] extends ReadonlyMap<string, infer Entry> ? Entry : never;

export const NO_CHANGES: TableChanges = {
  networks: new Set(),
  nodes: new Set(),
  services: new Set(),
  endpoints: new Set(),
};

export interface Difference<Entry> {
  readonly id: string;
  /** Undefined if the entry was added. */
  readonly before: Entry | undefined;
  /** Undefined if the entry was removed. */
  readonly after: Entry | undefined;
}

export class ChangeTracker<Kind extends keyof TableChanges> {
  readonly #kind: Kind;
  readonly #entries = new Map<string, Value<Kind>>();
  /** The map seen in the last call. */
  #rows: ReadonlyMap<string, Value<Kind>> | undefined;

  constructor(kind: Kind) {
    this.#kind = kind;
  }

  /**
   * `changes` are those since the last call with the same map. A different map is compared in full, because a session
   * that ends in the middle of a change leaves some components behind, and the next session starts with new maps.
   */
  follow(table: NetworkTable, changes: TableChanges): readonly Difference<Value<Kind>>[] {
    const now = table[this.#kind] as ReadonlyMap<string, Value<Kind>>;
    const ids = now === this.#rows ? changes[this.#kind] : new Set([...this.#entries.keys(), ...now.keys()]);
    this.#rows = now;
    const found: Difference<Value<Kind>>[] = [];
    for (const id of ids) {
      const [before, after] = [this.#entries.get(id), now.get(id)];
      if (before === after) continue;
      if (after === undefined) this.#entries.delete(id);
      else this.#entries.set(id, after);
      found.push({ id, before, after });
    }
    return found;
  }
}
