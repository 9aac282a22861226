// The router's entry point. It loads the rest only once this node has routes to serve.

import { AssertionError } from "../../proto/base/assert.ts";
import { errorText } from "../../proto/base/errors.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { RouterHealth } from "./health.ts";
import type { Serving } from "./serving.ts";
import type { Connectivity, Router, RouterOptions, RoutingTable } from "./types.ts";

const RETRY_MS = 5_000;

export function openRouter(options: RouterOptions): Router {
  return new LazyRouter(options);
}

class LazyRouter implements Router {
  readonly #options: RouterOptions;
  readonly #changed = new Notifier();
  readonly #abort = new AbortController();
  #table: RoutingTable | undefined;
  #serving: Serving | undefined;
  #health: RouterHealth | undefined;
  /** Resolves with the function that stops verifying logins. */
  #logins: Promise<(() => Promise<void>) | undefined> | undefined;
  #running: Promise<void> | undefined;
  /** An earlier daemon may have left HAProxy or its files behind. */
  #mayExist = true;

  constructor(options: RouterOptions) {
    this.#options = options;
  }

  update(table: RoutingTable): void {
    this.#table = table;
    this.#changed.raise();
    // Only a bug rejects this promise, which then ends the daemon.
    this.#running ??= this.#run(this.#abort.signal);
  }

  async checkHealth(connectivity: Connectivity, signal: AbortSignal): Promise<void> {
    if (!this.#mayExist || !(await this.#options.process.isRunning())) return;
    await this.#startLogins();
    this.#health ??= new (await import("./health.ts")).RouterHealth(this.#options);
    await this.#health.check(connectivity, signal);
  }

  async drain(signal: AbortSignal): Promise<void> {
    await this.#serving?.drain(signal);
  }

  async stop({ remove }: { readonly remove: boolean }, signal: AbortSignal): Promise<void> {
    this.#abort.abort();
    await this.#running;
    await this.#serving?.close();
    await this.#stopLogins();
    if (remove) await this.#options.process.stop(signal);
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#changed.wait(signal);
        await this.#follow(signal);
      } catch (error) {
        if (error instanceof AssertionError) throw error;
        if (this.#abort.signal.aborted) return;
        this.#options.logger.warn(`cannot start or stop the router: ${errorText(error)}`);
        // An abort ends the loop.
        await this.#options.clock.sleep(RETRY_MS, signal).catch(() => undefined);
        this.#changed.raise();
      }
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const table = this.#table;
    if (table?.router !== undefined) {
      this.#mayExist = true;
      await this.#startLogins();
      const isCutOff = (): boolean => this.#health?.isCutOff === true;
      this.#serving ??= new (await import("./serving.ts")).Serving(this.#options, table, isCutOff);
      this.#serving.update(table);
    } else if (this.#mayExist) {
      await this.#serving?.close();
      this.#serving = undefined;
      await this.#options.process.stop(signal);
      this.#mayExist = false;
      await this.#stopLogins();
    }
  }

  /** An adopted HAProxy needs this even without a table. After a failure, the next health check tries again. */
  async #startLogins(): Promise<void> {
    if (this.#abort.signal.aborted || !this.#mayExist) return;
    await (this.#logins ??= import("./logins/verifier.ts")
      .then(({ verifyLogins }) => verifyLogins(this.#options))
      .catch((error: unknown) => {
        this.#options.logger.warn(`cannot verify the passwords of routes: ${errorText(error)}`);
        this.#logins = undefined;
        return undefined;
      }));
  }

  async #stopLogins(): Promise<void> {
    const stop = await this.#logins;
    this.#logins = undefined;
    await stop?.();
  }
}
