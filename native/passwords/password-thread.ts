// Compares passwords with hashes in a worker thread, which starts on demand.

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { preconditionError } from "../../proto/base/errors.ts";

/** Make one call at a time. */
export class PasswordThread {
  #worker: Worker | undefined;

  async matches(password: Uint8Array, hash: string): Promise<boolean> {
    // In the bundle, the Worker is a compiled file next to the entry points.
    const file = import.meta.url.endsWith(".ts") ? "./password-worker.ts" : "./password-worker.js";
    this.#worker ??= new Worker(new URL(file, import.meta.url), { name: "passwords", execArgv: [] }).on("error", () => {
      this.#worker = undefined;
    });
    this.#worker.postMessage([new Uint8Array(password), hash]);
    const [result] = (await once(this.#worker, "message")) as [boolean | string];
    if (typeof result === "string") throw preconditionError(result);
    return result;
  }

  /** Frees the thread's memory until the next comparison. */
  async stop(): Promise<void> {
    const worker = this.#worker;
    this.#worker = undefined;
    await worker?.terminate();
  }
}
