// A bounded async queue for one producer and one consumer. A full queue blocks the producer.

/** Can be iterated once. After `end`, the consumer still receives the queued items. */
export class Queue<T> implements AsyncIterable<T> {
  readonly #max: number;
  readonly #items: T[] = [];
  #ended = false;
  #failure: { readonly error: unknown } | undefined;
  /** Each waiter removes its own listeners when it wakes. */
  #wakeProducer: (() => void) | undefined;
  #wakeConsumer: (() => void) | undefined;

  /** `max` is the capacity in items. */
  constructor(max: number) {
    this.#max = max;
  }

  get size(): number {
    return this.#items.length;
  }

  /** Waits for room. Drops the item if the queue has ended. Rejects with the signal's reason when it aborts. */
  async put(item: T, signal: AbortSignal): Promise<void> {
    while (!this.#ended && this.#items.length >= this.#max) {
      await waitFor(signal, (wake) => {
        this.#wakeProducer = wake;
      });
    }
    signal.throwIfAborted();
    if (this.#ended) return;
    this.#items.push(item);
    this.#wakeConsumer?.();
  }

  /** Ends the queue. With `failure`, the consumer throws its error after the remaining items. Idempotent. */
  end(failure?: { readonly error: unknown }): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#failure = failure;
    this.#wakeConsumer?.();
    this.#wakeProducer?.();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, void, undefined> {
    for (;;) {
      const item = this.#items.shift();
      if (item !== undefined) {
        this.#wakeProducer?.();
        yield item;
      } else if (this.#ended) {
        if (this.#failure !== undefined) throw this.#failure.error;
        return;
      } else {
        await new Promise<void>((resolve) => {
          this.#wakeConsumer = resolve;
        });
      }
    }
  }
}

function waitFor(signal: AbortSignal, register: (wake: () => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(signal.reason as Error);
    if (signal.aborted) {
      fail();
      return;
    }
    signal.addEventListener("abort", fail, { once: true });
    register(() => {
      signal.removeEventListener("abort", fail);
      resolve();
    });
  });
}
