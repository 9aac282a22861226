// Tells any number of readers that something has changed. A slow reader sees several changes as one.

import { Notifier } from "../../../../proto/base/notifier.ts";

export class Changes {
  readonly #readers = new Set<Notifier>();

  raise(): void {
    for (const reader of this.#readers) reader.raise();
  }

  /** Raises the notifier on every change, until the returned function is called. */
  subscribe(reader: Notifier): () => void {
    this.#readers.add(reader);
    return () => void this.#readers.delete(reader);
  }

  /** Yields the result of `read` whenever it is defined and another object. Throws the signal's reason. */
  async *follow<T>(read: () => T | undefined, signal: AbortSignal): AsyncGenerator<T, never> {
    const changed = new Notifier();
    const unsubscribe = this.subscribe(changed);
    try {
      changed.raise();
      for (let last: T | undefined; ;) {
        await changed.wait(signal);
        signal.throwIfAborted();
        const value = read();
        if (value !== undefined && value !== last) yield (last = value);
      }
    } finally {
      unsubscribe();
    }
  }
}
