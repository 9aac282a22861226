// A sharded map that avoids long pauses. A plain map doubles its capacity when it is full, which blocks the event loop
// for milliseconds at a hundred thousand entries, and all maps over the same objects grow at once. The shards here have
// unequal shares, so they grow at different times.

/** Number of shards. The last gets about twice as many entries as the first. */
const SHARDS = 64;
/** Number of hash values. Must be a power of two. */
const HASHES = 4_096;
/** Only this many trailing characters are hashed. Ids are random throughout, and each character slows every lookup. */
const HASHED_MAX = 5;

/** Maps each hash to its shard. The shards' shares grow geometrically. */
const SHARD_OF: Uint8Array = Uint8Array.from({ length: HASHES }, (_, hash) =>
  Math.min(SHARDS - 1, Math.floor(SHARDS * Math.log2(1 + hash / HASHES))),
);

export class ShardedMap<T> implements Pick<ReadonlyMap<string, T>, "get"> {
  /** Shards are created on first use, because a store has many indexes and most stay nearly empty. */
  readonly #parts = new Array<Map<string, T> | undefined>(SHARDS);

  get(key: string): T | undefined {
    return this.#parts[shardOf(key)]?.get(key);
  }

  set(key: string, value: T): void {
    (this.#parts[shardOf(key)] ??= new Map<string, T>()).set(key, value);
  }

  delete(key: string): void {
    this.#parts[shardOf(key)]?.delete(key);
  }

  /** The order is arbitrary, but deterministic for the same insertions. */
  values(): readonly T[] {
    const values: T[] = [];
    for (const part of this.#parts) if (part !== undefined) for (const value of part.values()) values.push(value);
    return values;
  }

  get size(): number {
    return this.#parts.reduce((sum, part) => sum + (part?.size ?? 0), 0);
  }
}

function shardOf(key: string): number {
  let hash = 0;
  for (let at = Math.max(0, key.length - HASHED_MAX); at < key.length; at += 1)
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x9e3779b1);
  // The high bits are the best mixed.
  return SHARD_OF[hash >>> 20] ?? 0;
}
