// Deduplicates concurrent work by key. Callers that join while it runs share its result and progress. It is canceled
// when the last caller leaves.

import { abortable } from "../../../proto/base/abort.ts";
import { SwarmError } from "../../../proto/base/errors.ts";

export type Work<News> = (tell: (news: News) => void, signal: AbortSignal) => Promise<void>;

interface Running<News> {
  readonly done: Promise<void>;
  readonly abort: AbortController;
  readonly listeners: Set<(news: News) => void>;
  news: News | undefined;
}

export class SharedWork<News> {
  readonly #running = new Map<string, Running<News>>();

  /** Waits for the work with this key, starting it if needed. Rejects if it fails or `signal` aborts. */
  async join(
    key: string,
    options: { readonly work: Work<News>; readonly onNews: (news: News) => void },
    signal: AbortSignal,
  ): Promise<void> {
    signal.throwIfAborted();
    const running = this.#running.get(key) ?? this.#begin(key, options.work);
    // Wrap the callback, because several callers may pass the same function.
    const listener = (news: News): void => options.onNews(news);
    running.listeners.add(listener);
    if (running.news !== undefined) listener(running.news);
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

  #begin(key: string, work: Work<News>): Running<News> {
    const abort = new AbortController();
    const listeners = new Set<(news: News) => void>();
    const tell = (news: News): void => {
      running.news = news;
      for (const listener of listeners) listener(news);
    };
    const done = Promise.try(() => work(tell, abort.signal)).finally(() => this.#end(key, running));
    const running: Running<News> = { done, abort, listeners, news: undefined };
    // Each waiting caller receives the failure. If none is left, it is ignored.
    void done.catch(() => undefined);
    this.#running.set(key, running);
    return running;
  }

  #end(key: string, running: Running<News>): void {
    if (this.#running.get(key) === running) this.#running.delete(key);
  }
}
