// Accesses an image in its registry with several candidate credentials. The first that is accepted is used from then
// on.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import { type ImageReference, fullReference } from "../../../proto/model/image/reference.ts";
import type { Descriptor, ManifestBytes, Origin, Registries } from "../content.ts";

export interface RegistryAccessOptions {
  readonly registries: Pick<Registries, "resolve" | "origin">;
  readonly reference: ImageReference;
  /** Empty means anonymous access. */
  readonly logins: readonly RegistryLogin[];
}

/** Returns the registry as an origin that looks up credentials on each request. */
export function registryOrigin(options: {
  readonly registries: RegistryAccessOptions["registries"];
  readonly reference: ImageReference;
  readonly loginsFor: (registry: string, signal: AbortSignal) => Promise<readonly RegistryLogin[]>;
}): Origin {
  const { loginsFor, reference, registries } = options;
  const access = async (signal: AbortSignal): Promise<RegistryAccess> =>
    new RegistryAccess({ registries, reference, logins: await loginsFor(reference.domain, signal) });
  const { name, repository } = new RegistryAccess({ registries, reference, logins: [] });
  return {
    name,
    repository,
    manifest: async (digest, signal) => (await access(signal)).manifest(digest, signal),
    blob: async function* (blob, range, signal) {
      yield* (await access(signal)).blob(blob, range, signal);
    },
  };
}

export class RegistryAccess implements Origin {
  readonly name: string;
  readonly repository: string;
  readonly #options: RegistryAccessOptions;
  /** The index of the credentials in use. It only increases. */
  #index = 0;

  constructor(options: RegistryAccessOptions) {
    const { domain, path } = options.reference;
    this.name = domain;
    this.repository = fullReference({ domain, path, tag: undefined, digest: undefined });
    this.#options = options;
  }

  /** Resolves the reference. Rejects with the registry's message. */
  resolve(signal: AbortSignal): Promise<Descriptor> {
    const { reference, registries } = this.#options;
    return this.#withLogin((login) => registries.resolve(reference, login, signal));
  }

  manifest(digest: string, signal: AbortSignal): Promise<ManifestBytes> {
    return this.#withLogin((login) => this.#origin(login).manifest(digest, signal));
  }

  async *blob(blob: Descriptor, range: { readonly from: number }, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const { pieces, first } = await this.#withLogin(async (login) => {
      const begun = this.#origin(login).blob(blob, range, signal)[Symbol.asyncIterator]();
      return { pieces: begun, first: await begun.next() };
    });
    try {
      for (let piece = first; piece.done !== true; piece = await pieces.next()) yield piece.value;
    } finally {
      await pieces.return?.();
    }
  }

  #origin(login: RegistryLogin | undefined): Origin {
    return this.#options.registries.origin(this.#options.reference, login);
  }

  /** If all credentials are rejected, falls back to anonymous access, which works for public images. */
  async #withLogin<T>(request: (login: RegistryLogin | undefined) => Promise<T>): Promise<T> {
    const { logins } = this.#options;
    let rejection: unknown;
    for (;;) {
      const index = this.#index;
      try {
        return await request(logins[index]);
      } catch (error) {
        if (index > 0 && index === logins.length) throw rejection ?? error;
        rejection = error;
        // Registries report NotFound for content that the caller may not see.
        const mayOther = isSwarmError(error, "Unauthenticated", "PermissionDenied", "NotFound");
        const isLast = index + 1 >= logins.length;
        if (!mayOther || (isLast && (logins.length === 0 || isSwarmError(error, "NotFound")))) throw error;
        this.#index = Math.max(this.#index, index + 1);
      }
    }
  }
}
