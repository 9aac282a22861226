// This node's images and the registries as one deployer may use them. proto/model/users/images.ts has the rules.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import { type ImageReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import {
  type ImageRights,
  type ServedImage,
  type ServedImageQuery,
  imageDenied,
  mayUseTag,
} from "../../../proto/model/users/images.ts";
import type { Registries } from "../content.ts";
import { ImageLookup, type ImageLookupOptions } from "../lookup/lookup.ts";
import type { TagStacks } from "../store/image-metadata.ts";
import type { ImageStore } from "../store/image-store.ts";
import { RegistryAccess } from "../transfer/registry-access.ts";
import { verifyServed } from "./verify.ts";

export interface RestrictedImagesOptions extends Pick<ImageLookupOptions, "findTag" | "hostname"> {
  readonly images: ImageStore;
  /** For registries that an admin has named in a grant. */
  readonly registries: Registries;
  /** For all others. It reaches no address that is local to the node, and has none of the host's credentials. */
  readonly untrusted: Registries;
  readonly hostCredentials: (registry: string, signal: AbortSignal) => Promise<readonly RegistryLogin[]>;
  readonly clock: Clock;
}

const VERIFY_MS = 30_000;

export class RestrictedImages {
  readonly rights: ImageRights;
  readonly registries: Registries;
  readonly #options: RestrictedImagesOptions;

  constructor(options: RestrictedImagesOptions, rights: ImageRights) {
    this.#options = options;
    this.rights = rights;
    const clientFor = (reference: ImageReference): Registries =>
      rights.registry(reference).isTrusted ? options.registries : options.untrusted;
    this.registries = {
      resolve: (reference, ...rest) => clientFor(reference).resolve(reference, ...rest),
      origin: (reference, login) => clientFor(reference).origin(reference, login),
      tags: (reference, ...rest) => clientFor(reference).tags(reference, ...rest),
      push: (target, ...rest) => clientFor(target.reference).push(target, ...rest),
      // Logging in names no repository. A grant for one of the registry's repositories is enough.
      logIn: (login, signal) =>
        (rights.mayReach(login.registry) ? options.registries : options.untrusted).logIn(login, signal),
    };
  }

  /** The ID of the image on this node, if the user may use it through a tag that `ref` stands for. */
  usableId(ref: string): string | undefined {
    const found = this.#options.images.ownership(ref);
    return found?.tags.some((tag) => mayUseTag(this.rights.user, tag)) === true ? found.id : undefined;
  }

  /** Returns the stacks that the tags will belong to. Throws PermissionDenied if the user may not write one of them. */
  claim(tags: readonly string[]): TagStacks {
    const { images } = this.#options;
    return Object.fromEntries(tags.map((tag) => [tag, this.rights.claim(tag, images.ownership(tag)?.tags[0])]));
  }

  /** The stored credentials that may be tried after the user's own. */
  async logins(reference: ImageReference, signal: AbortSignal): Promise<readonly RegistryLogin[]> {
    const { logins, usesHostLogins } = this.rights.registry(reference);
    return [...logins, ...(usesHostLogins ? await this.#options.hostCredentials(reference.domain, signal) : [])];
  }

  /** Throws PermissionDenied unless the registry serves the image to the user. */
  async verify({ image, logins, targets }: ServedImageQuery, parent: AbortSignal): Promise<ServedImage> {
    const reference = parseImageReference(image);
    const limit = { clock: this.#options.clock, ms: VERIFY_MS, what: `the request to ${reference.domain}`, parent };
    try {
      return await withDeadline(limit, async (signal) => {
        const all = [...logins, ...(await this.logins(reference, signal))];
        const registry = new RegistryAccess({ registries: this.registries, reference, logins: all });
        const digest = reference.digest ?? (await registry.resolve(signal)).digest;
        return { digest, platforms: await verifyServed({ digest, registry, targets }, signal) };
      });
    } catch (error) {
      throw parent.aborted || !isSwarmError(error) ? error : imageDenied(this.rights.user, image, error);
    }
  }

  /** A lookup of this name that sees only what the user may use. */
  lookupOf(name: string): ImageLookup {
    const { clock, findTag, hostname, images } = this.#options;
    const { user } = this.rights;
    return new ImageLookup({
      clock,
      hostname,
      registries: this.registries,
      images: {
        find: async (ref) => (this.usableId(ref) === undefined ? undefined : images.find(ref)),
        // These follow a successful `find`.
        inspect: (ref) => images.inspect(ref),
        manifest: (digest) => images.manifest(digest),
        blob: (...wanted) => images.blob(...wanted),
      },
      findTag: async (...wanted) => (await findTag(...wanted)).filter(({ tag }) => tag && mayUseTag(user, tag)),
      pinnedAs: (tag) => this.rights.pinnedAs(tag),
      loginsFor: (_registry, _serviceId, signal) => this.logins(parseImageReference(name), signal),
    });
  }
}
