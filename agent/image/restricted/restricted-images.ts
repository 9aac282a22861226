// The managers' images and the registries as one deployer may use them. proto/model/users/images.ts has the rules.

import { withDeadline, abortable } from "../../../proto/base/abort.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import { type ImageReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import {
  type ImageRights,
  type ServedImage,
  type ServedImageQuery,
  imageDenied,
  mayUseTag,
  buildScopeOf,
} from "../../../proto/model/users/images.ts";
import type { Registries, Origin } from "../content.ts";
import { ImageLookup } from "../lookup/lookup.ts";
import type { TagStacks } from "../store/image-metadata.ts";
import { RegistryAccess } from "../transfer/registry-access.ts";
import { ClusterTags, type ClusterTagsOptions, type HeldTag } from "./cluster-tags.ts";
import type { LayerProofs, ListedLayer } from "./layer-proofs.ts";
import { verifyServed } from "./verify.ts";

export interface RestrictedImagesOptions extends ClusterTagsOptions {
  readonly proofs: LayerProofs;
  /** For registries that an admin has named in a grant. */
  readonly registries: Registries;
  /** For all others. It reaches no address that is local to the node, and has none of the host's credentials. */
  readonly untrusted: Registries;
  readonly hostCredentials: (registry: string, signal: AbortSignal) => Promise<readonly RegistryLogin[]>;
}

const VERIFY_MS = 30_000;

export class RestrictedImages {
  readonly rights: ImageRights;
  readonly registries: Registries;
  readonly tags: ClusterTags;
  readonly #options: RestrictedImagesOptions;

  constructor(options: RestrictedImagesOptions, rights: ImageRights) {
    this.#options = options;
    this.rights = rights;
    this.tags = new ClusterTags(options, rights.user);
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

  /** Like `claim`, but also respects whoever assigned these tags last on another manager. */
  async claimEverywhere(tags: readonly string[], signal: AbortSignal): Promise<TagStacks> {
    for (const name of tags) {
      const latest = (await this.tags.held(name, signal))[0]?.tag;
      this.rights.claim(name, latest);
      if (latest !== undefined) this.#options.images.tagClock.observe(latest);
    }
    return this.claim(tags);
  }

  /** Returns the stacks that the tags will belong to. Throws PermissionDenied if the user may not write one of them. */
  claim(tags: readonly string[]): TagStacks {
    const { images } = this.#options;
    if (tags.length === 0) return { [buildScopeOf(this.rights.user)]: [] };
    return Object.fromEntries(tags.map((tag) => [tag, this.rights.claim(tag, images.ownership(tag)?.tags[0])]));
  }

  /** The stored credentials that may be tried after the user's own. */
  async logins(reference: ImageReference, signal: AbortSignal): Promise<readonly RegistryLogin[]> {
    const { logins, usesHostLogins } = this.rights.registry(reference);
    return [...logins, ...(usesHostLogins ? await this.#options.hostCredentials(reference.domain, signal) : [])];
  }

  /** Throws PermissionDenied unless the registry serves the image to the user. */
  async verify({ image, logins, deployed, ...query }: ServedImageQuery, parent: AbortSignal): Promise<ServedImage> {
    const { clock, proofs } = this.#options;
    const reference = parseImageReference(image);
    const limit = { clock, ms: VERIFY_MS, what: `the request to ${reference.domain}`, parent };
    try {
      const { layers, origin, ...served } = await withDeadline(limit, async (signal) => {
        const all = [...logins, ...(await this.logins(reference, signal))];
        const registry = new RegistryAccess({ registries: this.registries, reference, logins: all });
        const digest = reference.digest ?? (await registry.resolve(signal)).digest;
        return { digest, origin: registry, ...(await verifyServed({ ...query, digest, registry }, signal)) };
      });
      if (deployed !== undefined) {
        const earlier = { ...query, digest: deployed, registry: origin };
        await proofs.assume(origin, deployed, () => withDeadline(limit, (signal) => verifyServed(earlier, signal)));
      }
      await this.verifyLayers(origin, layers, parent);
      await proofs.assume(origin, served.digest, () => Promise.resolve({ layers }));
      return served;
    } catch (error) {
      throw parent.aborted || !isSwarmError(error) ? error : imageDenied(this.rights.user, image, error);
    }
  }

  /** Throws unless the registry serves these layers, even if this node has them. */
  async verifyLayers(registry: Origin, layers: readonly ListedLayer[], signal: AbortSignal): Promise<void> {
    const { id } = this.rights.user;
    await abortable(Promise.all(layers.map((layer) => this.#options.proofs.prove(id, registry, layer))), signal);
  }

  /** A lookup of this name that sees only what the user may use. */
  lookupOf(name: string): ImageLookup {
    const { clock, hostname, images } = this.#options;
    const { user } = this.rights;
    const assignments = async (wanted: string, signal: AbortSignal): Promise<readonly HeldTag[]> =>
      (await this.tags.held(wanted, signal)).filter(({ tag }) => mayUseTag(user, tag));
    return new ImageLookup({
      clock,
      hostname,
      registries: this.registries,
      images: {
        find: async (ref) => (this.tags.localId(ref) === undefined ? undefined : images.find(ref)),
        // These follow a successful `find`.
        inspect: (ref) => images.inspect(ref),
        manifest: (digest) => images.manifest(digest),
        blob: (...wanted) => images.blob(...wanted),
      },
      findTag: async (wanted, signal) =>
        (await assignments(wanted, signal)).filter(({ nodeId }) => nodeId !== undefined),
      assignments,
      pinnedAs: (tag) => this.rights.pinnedAs(tag),
      loginsFor: (_registry, _serviceId, signal) => this.logins(parseImageReference(name), signal),
    });
  }
}
