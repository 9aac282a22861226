// Iterates over a map in round-robin batches, so that a periodic check has a fixed cost however large the map is.

/** The batch size. */
const BATCH_SIZE = 50;

export class RoundRobinBatches<Key, Value> {
  readonly #all: ReadonlyMap<Key, Value>;
  /** The keys remaining in this round. */
  #left: Key[] = [];

  constructor(all: ReadonlyMap<Key, Value>) {
    this.#all = all;
  }

  /** Returns the next batch, skipping entries that have been removed. */
  next(): readonly Value[] {
    if (this.#left.length === 0) this.#left = [...this.#all.keys()];
    return this.#left.splice(0, BATCH_SIZE).flatMap((key) => {
      const value = this.#all.get(key);
      return value === undefined ? [] : [value];
    });
  }
}
