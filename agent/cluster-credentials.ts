// Registry credentials that the managers send to this node while its tasks may need them. They stay in memory, so a
// lost or copied disk reveals no password. After a restart they arrive again with the first assignments.

import { abortable, withDeadline } from "../proto/base/abort.ts";
import type { Clock } from "../proto/base/clock.ts";
import { isSwarmError } from "../proto/base/errors.ts";
import type { RegistryLogin } from "../proto/gen/specs.ts";
import { repositoriesOf } from "../proto/model/image/mounted-images.ts";
import { type ImageReference, familiarRepository } from "../proto/model/image/reference.ts";
import { credentialsForPull, isSameCredential } from "../proto/model/image/registry-credentials.ts";
import type { NormalizedRegistryCredential, NormalizedTask } from "../proto/model/objects.ts";

/** After a restart, existing tasks wait this long for a manager before pulling without the cluster's credentials. */
const FIRST_UPDATE_TIMEOUT_MS = 10_000;

export interface CredentialChanges {
  /** If true, `updated` replaces all known credentials. */
  readonly complete: boolean;
  readonly updated: readonly NormalizedRegistryCredential[];
  /** Credential IDs. */
  readonly removed: readonly string[];
}

export class ClusterCredentials {
  readonly #clock: Clock;
  readonly #startedMs: number;
  readonly #received: PromiseWithResolvers<void> = Promise.withResolvers();
  /** Keyed by ID. */
  #logins = new Map<string, NormalizedRegistryCredential>();
  readonly #tasks = new Map<string, NormalizedTask>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedMs = clock.monotonicMs();
  }

  take(
    { complete, removed, updated }: CredentialChanges,
    tasks?: { readonly updated: readonly NormalizedTask[]; readonly removed: readonly string[] },
  ): void {
    if (complete) {
      this.#logins = new Map();
      this.#tasks.clear();
    }
    for (const id of tasks?.removed ?? []) this.#tasks.delete(id);
    for (const task of tasks?.updated ?? []) this.#tasks.set(task.id, task);
    for (const id of removed) this.#logins.delete(id);
    for (const login of updated) this.#logins.set(login.id, login);
    this.#received.resolve();
  }

  /**
   * Returns the credentials for an image's registry, best match first. Waits briefly if no manager has sent any yet.
   */
  async loginsFor(registry: string, signal: AbortSignal, serviceId?: string): Promise<readonly RegistryLogin[]> {
    const ms = this.#startedMs + FIRST_UPDATE_TIMEOUT_MS - this.#clock.monotonicMs();
    if (ms > 0) await this.#waitForFirstUpdate(ms, signal);
    return credentialsForPull(this.#logins.values(), { registry, serviceId });
  }

  /** For the upkeep of stored images: also has the credentials of this node's services that use the repository. */
  async loginsForUpkeep(reference: ImageReference, signal: AbortSignal): Promise<readonly RegistryLogin[]> {
    const { domain: registry } = reference;
    const shared = await this.loginsFor(registry, signal);
    const repository = familiarRepository(reference);
    const tasks = [...this.#tasks.values()].filter(({ spec }) => repositoriesOf(spec.container).includes(repository));
    const own = [...new Set(tasks.map(({ serviceId }) => serviceId))].flatMap((serviceId) =>
      credentialsForPull(this.#logins.values(), { registry, serviceId }),
    );
    return [...own, ...shared].filter((one, at, all) => all.findIndex((other) => isSameCredential(one, other)) === at);
  }

  async #waitForFirstUpdate(ms: number, parent: AbortSignal): Promise<void> {
    try {
      const bound = { clock: this.#clock, ms, what: "waiting for credentials from a manager", parent };
      await withDeadline(bound, (signal) => abortable(this.#received.promise, signal));
    } catch (error) {
      parent.throwIfAborted();
      if (!isSwarmError(error, "DeadlineExceeded")) throw error;
    }
  }
}
