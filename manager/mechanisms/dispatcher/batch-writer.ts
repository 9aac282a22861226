// Batches many small writes from agents into one transaction. Each caller's promise resolves when its own writes are
// durable.

import { abortable } from "../../../proto/base/abort.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import { exhausted, unavailable } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import type { BatchWindow } from "./batch-window.ts";

/**
 * Changes at most one object and returns the approximate bytes written, or 0 for no change. It must re-read the
 * transaction, because the state may have changed since it was queued. Must not throw.
 */
export type Write = (tx: WriteTx) => number;

const WAITING_MAX = 200_000;
const BYTES_MAX = DEFAULTS.transactionBytesMax / 2;
const STOPPING = "the manager is stopping";

interface Caller {
  left: number;
  readonly done: PromiseWithResolvers<unknown>;
}

interface Item {
  readonly write: Write;
  readonly caller: Caller;
}

export class BatchWriter {
  readonly #store: Store;
  readonly #window: BatchWindow;
  readonly #notice = new Notifier();
  #waiting: Item[] = [];
  #hasStopped = false;

  constructor(options: { readonly store: Store; readonly window: BatchWindow }) {
    this.#store = options.store;
    this.#window = options.window;
  }

  /**
   * Resolves when all the writes are durable. Rejects with the store's error, or ResourceExhausted if the queue is
   * full.
   */
  async write(writes: readonly Write[]): Promise<void> {
    if (writes.length === 0) return;
    if (this.#hasStopped) throw unavailable(STOPPING);
    if (this.#waiting.length + writes.length > WAITING_MAX)
      throw exhausted("the manager has too many reports queued; try again later");
    const caller: Caller = { left: writes.length, done: Promise.withResolvers() };
    for (const write of writes) this.#waiting.push({ write, caller });
    this.#notice.raise();
    await caller.done.promise;
  }

  /** Writes until the signal aborts, then rejects the queued writes and all later ones. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      for (;;) {
        while (this.#waiting.length === 0) await this.#notice.wait(signal);
        await this.#window.turn(signal);
        signal.throwIfAborted();
        await this.#flush(signal);
      }
    } finally {
      this.#hasStopped = true;
      const stopped = unavailable(STOPPING);
      for (const { caller } of this.#waiting) caller.done.reject(stopped);
      this.#waiting = [];
    }
  }

  async #flush(signal: AbortSignal): Promise<void> {
    let taken = 0;
    let failure: { readonly error: unknown } | undefined;
    try {
      const updated = this.#store.update((tx) => {
        taken = 0;
        let changes = 0;
        for (let bytes = 0; taken < this.#waiting.length; taken += 1) {
          if (changes >= DEFAULTS.transactionChangesMax || bytes >= BYTES_MAX) break;
          const written = this.#waiting[taken]?.write(tx) ?? 0;
          bytes += written;
          changes += written > 0 ? 1 : 0;
        }
      });
      // Agents must not stay with a deposed leader while it waits for the outcome.
      await abortable(updated, signal);
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      failure = { error };
    }
    for (const { caller } of this.#waiting.splice(0, taken)) {
      caller.left -= 1;
      if (failure !== undefined) caller.done.reject(failure.error);
      else if (caller.left === 0) caller.done.resolve(undefined);
    }
  }
}
