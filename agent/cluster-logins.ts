// Logins to registries that the managers keep and give to this node while it has tasks that may need them. In memory alone: a disk that is
// lost or copied tells nobody a password, and after a restart the managers give them again with the first assignments.

import { abortable, withDeadline } from "../proto/base/abort.ts";
import type { Clock } from "../proto/base/clock.ts";
import { isSwarmError } from "../proto/base/errors.ts";
import type { RegistryLogin } from "../proto/gen/specs.ts";
import { loginsInOrder } from "../proto/model/logins.ts";
import type { WholeRegistryCredential } from "../proto/model/objects.ts";

/** Tasks that were there before a restart wait so long for a manager, then pull without what it would have told. */
const FIRST_WORD_MS = 10_000;

export interface LoginChanges {
  /** True: those that are not in `updated` are no longer this node's. */
  readonly complete: boolean;
  readonly updated: readonly WholeRegistryCredential[];
  /** Ids. */
  readonly removed: readonly string[];
}

export class ClusterLogins {
  readonly #clock: Clock;
  readonly #startedMs: number;
  readonly #told: PromiseWithResolvers<void> = Promise.withResolvers();
  /** By id. */
  #logins = new Map<string, WholeRegistryCredential>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedMs = clock.monotonicMs();
  }

  take({ complete, removed, updated }: LoginChanges): void {
    if (complete) this.#logins = new Map();
    for (const id of removed) this.#logins.delete(id);
    for (const login of updated) this.#logins.set(login.id, login);
    this.#told.resolve();
  }

  /** For the registry as an image names it, the best first. Waits a little where no manager has said anything yet. */
  async loginsFor(registry: string, signal: AbortSignal, serviceId?: string): Promise<readonly RegistryLogin[]> {
    const ms = this.#startedMs + FIRST_WORD_MS - this.#clock.monotonicMs();
    if (ms > 0) await this.#firstWord(ms, signal);
    return loginsInOrder(this.#logins.values(), { registry, serviceId });
  }

  async #firstWord(ms: number, parent: AbortSignal): Promise<void> {
    try {
      const bound = { clock: this.#clock, ms, what: "hearing of a manager", parent };
      await withDeadline(bound, (signal) => abortable(this.#told.promise, signal));
    } catch (error) {
      parent.throwIfAborted();
      if (!isSwarmError(error, "DeadlineExceeded")) throw error;
    }
  }
}
