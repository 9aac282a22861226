// The image that a task wants, on this node: the one that is here, else one that other nodes or a registry have. Tasks that want the same
// image at the same time wait for one fetch.

import { SwarmError, isSwarmError } from "../../proto/base/errors.ts";
import { Slots } from "../../proto/base/slots.ts";
import type { ContainerSpec, RegistryLogin } from "../../proto/gen/specs.ts";
import {
  type ImageReference,
  familiarRepository,
  fullReference,
  parseImageReference,
} from "../../proto/model/image-reference.ts";
import { noSuchImage, withDemoHint } from "../../proto/model/no-such-image.ts";
import { pullingMessage } from "../../proto/model/pulling.ts";
import { imageDigestOf } from "../../proto/model/service-image.ts";
import type { Descriptor, Origin, Registries } from "./content.ts";
import type { ImageStore, ResolvedImage } from "./image-store.ts";
import { type Bytes, PullProgress } from "./pull-progress.ts";
import { RegistryAccess } from "./registry-access.ts";
import { SharedWork } from "./shared-work.ts";
import type { FoundImage, ImageCalls } from "./store-calls.ts";

/** As a service has it. */
export type WantedImage = Pick<ContainerSpec, "image" | "imageDigest">;

/** Other nodes of the cluster. */
export interface PeerOrigins {
  /** They may have the image from here while it still comes in, until the answer is called. */
  begin(digest: string): () => void;
  /** None where no other node has it. */
  origins(digest: string, signal: AbortSignal): Promise<readonly Origin[]>;
  /** Why `origins` found none: "only m1 has it, and m1 is down". Empty: not known. */
  whyNoSource(digest: string): string;
}

export interface ImageProviderOptions {
  readonly images: Pick<ImageCalls, "find" | "pull"> & Pick<ImageStore, "resolve">;
  readonly registries: Pick<Registries, "resolve" | "origin">;
  readonly peers: PeerOrigins;
  /** What to log in with at a registry ("docker.io"), the best first; none: as nobody. */
  readonly loginsFor: (registry: string, signal: AbortSignal) => Promise<readonly RegistryLogin[]>;
}

/** More would only share the same line and the same disk. */
const PULLS_MAX = 8;
/** It is in no registry under that. */
const ID = /^sha256:[0-9a-f]+$/;

export class ImageProvider {
  readonly #options: ImageProviderOptions;
  readonly #fetches = new SharedWork<Bytes>();
  readonly #pulls = new Slots(PULLS_MAX);

  constructor(options: ImageProviderOptions) {
    this.#options = options;
  }

  /** `say` gets messages for the task's status. Rejects in the words of the registry, with Unavailable where another try may do. */
  async provide(wanted: WantedImage, say: (message: string) => void, signal: AbortSignal): Promise<ResolvedImage> {
    const { images } = this.#options;
    const here = await this.#find(wanted);
    if (here !== undefined) return images.resolve(here.id);
    if (ID.test(wanted.image)) throw noSuchImage(wanted.image);
    say(pullingMessage());
    const digest = imageDigestOf(wanted);
    // A name that has its digest moves no tag.
    const reference = { ...parseImageReference(wanted.image), digest };
    const fetch = {
      work: (tell: (bytes: Bytes) => void, until: AbortSignal): Promise<void> =>
        this.#pulls.run(() => this.#fetch(reference, tell, until), until),
      onNews: (bytes: Bytes): void => say(pullingMessage(bytes)),
    };
    try {
      await this.#fetches.join(digest ?? fullReference(reference), fetch, signal);
    } catch (error) {
      signal.throwIfAborted();
      throw withDemoHint(wanted.image, await this.#explained(wanted, error));
    }
    const fetched = await this.#find(wanted);
    if (fetched === undefined)
      throw new SwarmError("Unavailable", `image ${wanted.image} was removed as soon as it was here`);
    return images.resolve(fetched.id);
  }

  /** By its digest alone, where there is one. An image that was loaded before digests were kept is taken for what its name says. */
  async #find(wanted: WantedImage): Promise<FoundImage | undefined> {
    const { images } = this.#options;
    const digest = imageDigestOf(wanted);
    if (digest === undefined) return images.find(wanted.image);
    const exact = await images.find(digest);
    if (exact !== undefined && exact.isForeign !== true) return exact;
    if (wanted.image.includes("@")) return undefined;
    const named = await images.find(wanted.image);
    return named?.digest === "" ? named : undefined;
  }

  /** People who see the name on the node wonder why it does not do. */
  async #explained(wanted: WantedImage, error: unknown): Promise<unknown> {
    const named = wanted.image.includes("@") ? undefined : await this.#options.images.find(wanted.image);
    if (named === undefined || !isSwarmError(error)) return error;
    const other = `this node has another image of that name (${named.digest})`;
    return new SwarmError(error.code, `${error.message}; ${other}`, { cause: error, details: error.details });
  }

  /** Other nodes are asked first, the registry for what they have not got. */
  async #fetch(wanted: ImageReference, tell: (bytes: Bytes) => void, signal: AbortSignal): Promise<void> {
    const { images, loginsFor, peers, registries } = this.#options;
    const logins = await loginsFor(wanted.domain, signal);
    const registry = new RegistryAccess({ registries, reference: wanted, logins });
    const named = wanted.digest === undefined ? await registry.resolve(signal) : undefined;
    const digest = named?.digest ?? wanted.digest ?? "";
    const end = peers.begin(digest);
    try {
      const near = await peers.origins(digest, signal);
      const root = named ?? (await rootOf(digest, near, signal)) ?? (await registry.resolve(signal));
      const request = { reference: wanted, root, origins: [...near, registry] };
      const progress = new PullProgress();
      for await (const line of images.pull(request, signal)) tell(progress.add(line));
    } catch (error) {
      const reason = peers.whyNoSource(digest);
      if (reason === "" || !isSwarmError(error)) throw error;
      const name = familiarRepository(wanted);
      const text = `image ${name} is unavailable: ${reason}. Start that node, or load the image on another one (pulling it failed: ${error.message})`;
      throw new SwarmError(error.code, text, { cause: error, details: error.details });
    } finally {
      end();
    }
  }
}

/** As another node has it; undefined: none gives it. */
async function rootOf(
  digest: string,
  origins: readonly Origin[],
  signal: AbortSignal,
): Promise<Descriptor | undefined> {
  for (const origin of origins) {
    try {
      const { bytes, mediaType } = await origin.manifest(digest, signal);
      return { digest, mediaType, sizeBytes: bytes.length };
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
    }
  }
  return undefined;
}
