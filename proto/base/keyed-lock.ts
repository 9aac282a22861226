// A FIFO mutex per key. Never hold it while waiting for a user or the network.

import { Mutex } from "async-mutex";

export class KeyedLock {
  /** Only the keys that are locked. */
  readonly #mutexes = new Map<string, Mutex>();

  /** Runs `action` after all earlier actions for this key have settled. */
  async run<T>(key: string, action: () => Promise<T>): Promise<T> {
    const mutex = this.#mutexes.get(key) ?? new Mutex();
    this.#mutexes.set(key, mutex);
    const release = await mutex.acquire();
    try {
      return await action();
    } finally {
      release();
      if (!mutex.isLocked()) this.#mutexes.delete(key);
    }
  }
}
