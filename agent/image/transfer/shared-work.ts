// Deduplicates concurrent work by key. Callers that join while it runs share its result and progress. It is canceled
// when the last caller leaves.

import { abortable } from "../../../proto/base/abort.ts";
import { SwarmError } from "../../../proto/base/errors.ts";

export type Work<Progress> = (notify: (progress: Progress) => void, signal: AbortSignal) => Promise<void>;

interface Running<Progress> {
  readonly done: Promise<void>;
  readonly abort: AbortController;
  readonly listeners: Set<(progress: Progress) => void>;
  progress: Progress | undefined;
}

export class SharedWork<Progress> {
  readonly #running = new Map<string, Running<Progress>>();

  /** Waits for the work with this key, starting it if needed. Rejects if it fails or `signal` aborts. */
  async join(
    key: string,
    options: { readonly work: Work<Progress>; readonly onProgress: (progress: Progress) => void },
    signal: AbortSignal,
  ): Promise<void> {
    signal.throwIfAborted();
    const running = this.#running.get(key) ?? this.#begin(key, options.work);
    // Wrap the callback, because several callers may pass the same function.
    const listener = (progress: Progress): void => options.onProgress(progress);
    running.listeners.add(listener);
    if (running.progress !== undefined) listener(running.progress);
    try {
      await abortable(running.done, signal);
    } finally {
      running.listeners.delete(listener);
      if (running.listeners.size === 0) {
        this.#end(key, running);
        running.abort.abort(new SwarmError("Cancelled", "the result is no longer needed"));
      }
    }
  }

  #begin(key: string, work: Work<Progress>): Running<Progress> {
    const abort = new AbortController();
    const listeners = new Set<(progress: Progress) => void>();
    const notify = (progress: Progress): void => {
      running.progress = progress;
      for (const listener of listeners) listener(progress);
    };
    const done = Promise.try(() => work(notify, abort.signal)).finally(() => this.#end(key, running));
    const running: Running<Progress> = { done, abort, listeners, progress: undefined };
    // Each waiting caller receives the failure. If none is left, it is ignored.
    void done.catch(() => undefined);
    this.#running.set(key, running);
    return running;
  }

  #end(key: string, running: Running<Progress>): void {
    if (this.#running.get(key) === running) this.#running.delete(key);
  }
}
