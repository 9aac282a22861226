// Structured concurrency: the first child that fails cancels the others, and join() waits for all of them.

import { AssertionError } from "./assert.ts";
import { type ChildAbort, childSignal } from "./abort.ts";

/** The abort reason when a group is stopped without a failure. */
export class GroupStopped extends Error {
  override readonly name = "GroupStopped";
}

export class Group {
  readonly #abort: ChildAbort;
  readonly #running = new Set<Promise<void>>();
  #failure: { readonly error: unknown } | undefined;

  constructor(parent: AbortSignal) {
    this.#abort = childSignal(parent);
  }

  /** Aborts with the parent, when a child fails, or on stop(). */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  /** Number of running children. */
  get size(): number {
    return this.#running.size;
  }

  /** Starts a child. Errors thrown after the group began to stop are ignored, except for failed assertions. */
  spawn(child: (signal: AbortSignal) => Promise<void>): void {
    const promise = child(this.signal).then(
      () => undefined,
      (error: unknown) => {
        if (this.signal.aborted && !(error instanceof AssertionError)) return;
        this.#failure ??= { error };
        this.#abort.abort(error);
      },
    );
    this.#running.add(promise);
    void promise.then(() => this.#running.delete(promise));
  }

  stop(): void {
    this.#abort.abort(new GroupStopped("the group was stopped"));
  }

  /** Waits for all children, then rejects with the first failure if there was one. */
  async join(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running);
    this.#abort.release();
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}
