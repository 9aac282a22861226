// The store's in-memory tables, one per kind, with their indexes. The objects in them are frozen.

import type { Lookup } from "./kind.ts";
import { KINDS, KIND_NAMES, type Kind, type Objects } from "./kinds.ts";
import type { ReadsByKind, ReadsOf } from "./tx.ts";
import { ShardedMap } from "./sharded-map.ts";

/**
 * A secondary index. It holds ids, so a change that keeps the key costs nothing. Invariant: each key maps to exactly
 * the rows that have it.
 */
class Index<T extends { readonly id: string }> {
  readonly #lookup: Lookup<T, never>;
  readonly #rows: Pick<Rows<T>, "get">;
  /** A single id, which is the common case, or a set of ids. */
  readonly #groups = new ShardedMap<string | Set<string>>();

  constructor(lookup: Lookup<T, never>, rows: Pick<Rows<T>, "get">) {
    this.#lookup = lookup;
    this.#rows = rows;
  }

  get(key: string): readonly T[] {
    const group = this.#groups.get(key);
    if (group === undefined) return [];
    const found: T[] = [];
    for (const id of typeof group === "string" ? [group] : group) {
      const row = this.#rows.get(id);
      if (row !== undefined) found.push(row);
    }
    return found;
  }

  replace(change: { readonly before: T | undefined; readonly after: T | undefined }): void {
    const { before, after } = change;
    if (before !== undefined) {
      if (after !== undefined && this.#lookup.isSame(before, { b: after })) return;
      const keys = this.#lookup.keyOf(before);
      if (typeof keys === "string") this.#drop(keys, before);
      else for (const key of keys) this.#drop(key, before);
    }
    if (after === undefined) return;
    const keys = this.#lookup.keyOf(after);
    if (typeof keys === "string") this.#add(keys, after);
    else for (const key of keys) this.#add(key, after);
  }

  #drop(key: string, { id }: T): void {
    const group = this.#groups.get(key);
    if (typeof group === "string") {
      if (group === id) this.#groups.delete(key);
      return;
    }
    group?.delete(id);
    if (group?.size === 0) this.#groups.delete(key);
  }

  #add(key: string, { id }: T): void {
    const group = this.#groups.get(key);
    if (group === undefined || group === id) this.#groups.set(key, id);
    else if (typeof group === "string") this.#groups.set(key, new Set([group, id]));
    else group.add(id);
  }
}

interface Rows<T> {
  readonly size: number;
  get(id: string): T | undefined;
  set(id: string, row: T): unknown;
  delete(id: string): unknown;
  values(): Iterable<T>;
}

class Table<K extends Kind> {
  readonly #rows: Rows<Objects[K]>;
  readonly #indexes: readonly Index<Objects[K]>[];
  /** The rows as a list, cached until the next write. */
  #all: readonly Objects[K][] | undefined;
  /** Live reads of the current rows. */
  readonly reads: ReadsOf<K>;

  constructor(kind: K) {
    const { many, lookups } = KINDS[kind];
    const rows: Rows<Objects[K]> = many === true ? new ShardedMap() : new Map<string, Objects[K]>();
    const found = Object.entries<Lookup<Objects[K], never>>(lookups).map(([name, lookup]) => {
      const index = new Index(lookup, rows);
      return { index, read: [name, (requested: never) => index.get(lookup.requestedKey(requested))] as const };
    });
    this.#rows = rows;
    this.#indexes = found.map(({ index }) => index);
    // The compiler cannot tell that these entries have the names of the kind's lookups.
    this.reads = {
      get: (id: string) => rows.get(id),
      all: () => this.all(),
      count: () => rows.size,
      ...Object.fromEntries(found.map(({ read }) => read)),
    } as unknown as ReadsOf<K>;
  }

  get(id: string): Objects[K] | undefined {
    return this.#rows.get(id);
  }

  all(): readonly Objects[K][] {
    return (this.#all ??= [...this.#rows.values()]);
  }

  /** Sets the row, or deletes it if `object` is undefined. Returns the previous row. */
  put(id: string, object: Objects[K] | undefined): Objects[K] | undefined {
    const before = this.#rows.get(id);
    this.#all = undefined;
    if (object === undefined) this.#rows.delete(id);
    else this.#rows.set(id, object);
    for (const index of this.#indexes) index.replace({ before, after: object });
    return before;
  }
}

export class Tables {
  readonly rows: { readonly [K in Kind]: Table<K> } = Object.fromEntries(
    KIND_NAMES.map((kind) => [kind, new Table(kind)]),
  ) as unknown as { readonly [K in Kind]: Table<K> };
  readonly reads: ReadsByKind = Object.fromEntries(
    KIND_NAMES.map((kind) => [`${kind}s`, this.rows[kind].reads]),
  ) as unknown as ReadsByKind;

  /** The format level that this state needs, or 0 for the first release's. */
  get needsLevel(): number {
    return this.rows.cluster.all()[0]?.needsLevel ?? 0;
  }
}
