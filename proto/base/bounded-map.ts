// A map with a size limit, for caches.

import { LRUCache } from "lru-cache";

type Storable = string | number | boolean | object;

/** Evicts the entry that was set longest ago, and iterates from the newest. Do not change it while iterating. */
export class BoundedMap<K extends Storable, V extends Storable> extends LRUCache<K, V> {
  constructor(sizeMax: number, onEvict?: (value: V) => void) {
    super({
      // Unlike `max`, this allocates nothing in advance.
      maxSize: sizeMax,
      sizeCalculation: () => 1,
      dispose: (value, _key, reason) => {
        if (reason === "evict") onEvict?.(value);
      },
    });
  }

  /** Reading does not keep an entry. */
  override get(key: K): V | undefined {
    return this.peek(key);
  }
}
