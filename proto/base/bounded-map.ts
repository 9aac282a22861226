// A map with a size limit, for caches.

/** Evicts the entry that was set longest ago. Setting a key moves it to the end, so do not set while iterating. */
export class BoundedMap<K, V> extends Map<K, V> {
  readonly #sizeMax: number;
  readonly #onEvict: ((value: V) => void) | undefined;

  constructor(sizeMax: number, onEvict?: (value: V) => void) {
    super();
    this.#sizeMax = sizeMax;
    this.#onEvict = onEvict;
  }

  override set(key: K, value: V): this {
    this.delete(key);
    super.set(key, value);
    const [oldest] = this.size > this.#sizeMax ? this : [];
    if (oldest !== undefined) {
      this.delete(oldest[0]);
      this.#onEvict?.(oldest[1]);
    }
    return this;
  }
}
