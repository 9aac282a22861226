// Tells a log follower when to read again.

import { type FSWatcher, watch } from "node:fs";
import { dirname } from "node:path";

import type { Clock } from "../../proto/base/clock.ts";

/** The polling interval, in case the watcher misses a change. */
const POLL_MS = 1000;
const POLL_UNWATCHED_MS = 200;

/** Watches the log's directory for changes. */
export class LogWatcher {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #watcher: FSWatcher | undefined;
  #raised = false;
  #wake: (() => void) | undefined;

  constructor(options: { readonly path: string; readonly clock: Clock }, signal: AbortSignal) {
    this.#clock = options.clock;
    this.#signal = signal;
    this.#watcher = tryWatch(dirname(options.path), () => {
      this.#raised = true;
      this.#wake?.();
    });
  }

  /** Resolves on a change since the last wait, or after the polling interval. Rejects with the signal's reason. */
  wait(): Promise<void> {
    return new Promise((resolve, reject) => {
      const ms = this.#watcher === undefined ? POLL_UNWATCHED_MS : POLL_MS;
      const settle = (): void => {
        this.#wake = undefined;
        this.#raised = false;
        cancel();
        this.#signal.removeEventListener("abort", fail);
        resolve();
      };
      const cancel = this.#clock.after(ms, settle);
      const fail = (): void => {
        this.#wake = undefined;
        cancel();
        reject(this.#signal.reason as Error);
      };
      this.#wake = settle;
      if (this.#signal.aborted) fail();
      else if (this.#raised) settle();
      else this.#signal.addEventListener("abort", fail, { once: true });
    });
  }

  close(): void {
    this.#watcher?.close();
  }
}

/** Returns undefined if the watch fails, for example at the host's inotify limit. Callers then rely on polling. */
export function tryWatch(dir: string, onChange: () => void): FSWatcher | undefined {
  try {
    const watcher = watch(dir, { persistent: false }, onChange);
    watcher.on("error", () => watcher.close());
    return watcher;
  } catch (error) {
    if (error instanceof Error && "code" in error) return undefined;
    throw error;
  }
}
