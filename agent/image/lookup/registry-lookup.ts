// Resolves a name at its registry, trying all applicable credentials within one timeout.

import { withDeadline } from "../../../proto/base/abort.ts";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText } from "../../../proto/base/errors.ts";
import type { ResolveImageRequest, ResolveImageResponse } from "../../../proto/gen/local.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import { type ImageReference, fullReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import { isSameCredential } from "../../../proto/model/image/registry-credentials.ts";
import type { Descriptor, Registries } from "../content.ts";
import { platformsOf, volumesOf } from "../platforms.ts";
import { RegistryAccess } from "../transfer/registry-access.ts";
import { credentialsFor } from "../transfer/transfers.ts";

export interface RegistryLookupOptions {
  readonly registries: Pick<Registries, "resolve" | "origin">;
  readonly clock: Clock;
  /** Returns the credentials to try after the caller's own, best first. `serviceId` is empty for a new service. */
  readonly loginsFor: (registry: string, serviceId: string, signal: AbortSignal) => Promise<readonly RegistryLogin[]>;
}

export interface LookupRequest extends ResolveImageRequest {
  /**
   * Sends no request to a registry. The result then has no digest, unless the name is local or its lookup has just
   * failed.
   */
  readonly isOffline?: boolean;
}

/**
 * The same as Docker's. A refused connection, an unknown host or a rejection by the registry ends a lookup immediately.
 */
const LOOKUP_MS = 20_000;
/**
 * The Docker CLI resolves a name in one request and updates the service in the next, which must know about the failure.
 */
const FAILURE_MS = 60_000;
const FAILURES_MAX = 1_000;

export class RegistryLookup {
  readonly #options: RegistryLookupOptions;
  /** The latest lookup of each name, if it failed, oldest first. */
  readonly #failures = new BoundedMap<string, { readonly error: unknown; readonly untilMs: number }>(FAILURES_MAX);

  constructor(options: RegistryLookupOptions) {
    this.#options = options;
  }

  /**
   * Rejects with the registry's message. An offline request repeats a recent failure, and otherwise returns undefined.
   */
  async query(
    request: LookupRequest,
    { heldDigest }: { readonly heldDigest: string | undefined },
    parent: AbortSignal,
  ): Promise<(Omit<ResolveImageResponse, "warning"> & { readonly root: Descriptor }) | undefined> {
    const reference = parseImageReference(request.reference);
    const key = fullReference(reference);
    if (request.isOffline === true) {
      const failure = this.#failures.get(key);
      if (failure !== undefined && failure.untilMs > this.#options.clock.monotonicMs()) throw failure.error;
      return undefined;
    }
    try {
      const found = await this.#within(request, { reference, parent }, async (registry, signal) => {
        const root = await registry.resolve(signal);
        // Neither is needed to run the image: each node checks the platform itself.
        const [platforms = [], volumes] = await Promise.all([
          platformsOf(root, registry, signal).catch(() => undefined),
          request.withVolumes === true && root.digest !== heldDigest
            ? volumesOf(root, registry, signal).catch(() => undefined)
            : undefined,
        ]);
        return { digest: root.digest, root, platforms, ...(volumes === undefined ? {} : { volumes }) };
      });
      parent.throwIfAborted();
      this.#failures.delete(key);
      return found;
    } catch (error) {
      if (!parent.aborted) this.#failures.set(key, { error, untilMs: this.#options.clock.monotonicMs() + FAILURE_MS });
      throw error;
    }
  }

  /** Later offline requests no longer repeat the name's failure. */
  forget(name: string): void {
    this.#failures.delete(fullReference(parseImageReference(name)));
  }

  /**
   * Checks whether the image with this digest was pushed to the name's repository. `failure` is set if that is unknown.
   */
  async check(
    request: LookupRequest,
    digest: string,
    parent: AbortSignal,
  ): Promise<{ readonly isPublished: boolean; readonly failure?: string }> {
    if (request.isOffline === true) return { isPublished: false };
    const reference = { ...parseImageReference(request.reference), tag: undefined, digest };
    try {
      // Read and verify the manifest, because the registry's claim to have the digest is not enough.
      await this.#within(request, { reference, parent }, (registry, signal) => registry.manifest(digest, signal));
      return { isPublished: true };
    } catch (error) {
      parent.throwIfAborted();
      if (!(error instanceof SwarmError)) throw error;
      return error.code === "NotFound" ? { isPublished: false } : { isPublished: false, failure: errorText(error) };
    }
  }

  #within<T>(
    { current, login }: LookupRequest,
    { parent, reference }: { readonly reference: ImageReference; readonly parent: AbortSignal },
    action: (registry: RegistryAccess, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { clock, loginsFor, registries } = this.#options;
    const limit = { clock, ms: LOOKUP_MS, what: `the request to ${reference.domain}`, parent };
    return withDeadline(limit, async (signal) => {
      const own = credentialsFor(reference, login);
      const others = await loginsFor(reference.domain, current?.serviceId ?? "", signal);
      const logins = own === undefined ? others : [own, ...others.filter((other) => !isSameCredential(other, own))];
      return action(new RegistryAccess({ registries, reference, logins }), signal);
    });
  }
}
