// Provides a task's image on this node: the local copy, or else one from other nodes or a registry. A registry tag
// without a digest is pulled for each task. Concurrent tasks that need the same image share one fetch.

import { withDeadline } from "../../proto/base/abort.ts";
import { defined } from "../../proto/base/assert.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { errorText, isSwarmError, preconditionError, rewrap, unavailable } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Semaphore } from "../../proto/base/semaphore.ts";
import type { RegistryLogin } from "../../proto/gen/specs.ts";
import {
  type ImageReference,
  familiarReference,
  familiarRepository,
  fullReference,
  parseImageReference,
} from "../../proto/model/image/reference.ts";
import { noSuchImage, withDemoHint } from "../../proto/model/image/no-such-image.ts";
import { imageDigestOf } from "../../proto/model/image/service-image.ts";
import { type ReportProgress, pullProgress } from "../../proto/model/task/status.ts";
import type { ServiceImage } from "../../proto/model/image/mounted-images.ts";
import { FILES_REPOSITORY, filesStackOf } from "../../proto/model/image/project-files.ts";
import type { Descriptor, Origin, Registries } from "./content.ts";
import { firstSource, peerSource } from "./transfer/first-source.ts";
import type { ImageStore, ResolvedImage } from "./store/image-store.ts";
import { type ByteProgress, PullProgress } from "./transfer/pull-progress.ts";
import { RegistryAccess } from "./transfer/registry-access.ts";
import { RegistryOutages } from "./transfer/registry-outages.ts";
import { SharedWork, type Work } from "./transfer/shared-work.ts";
import type { FoundImage } from "./store/api.ts";

/** The image as specified in a service. */
export type RequestedImage = ServiceImage & {
  /** The service whose credentials apply. */
  readonly serviceId?: string;
};

export interface ProvidedImage extends ResolvedImage {
  /** As in ContainerStatus. */
  readonly pulledDigest?: string;
}

/** Other nodes of the cluster. */
export interface PeerOrigins {
  /** Lets other nodes read the image while it is being fetched, until the returned function is called. */
  begin(digest: string): () => void;
  /** Empty if no other node has the image. */
  origins(digest: string, signal: AbortSignal): Promise<readonly Origin[]>;
  /** Why `origins` found none, such as "only m1 has it, and m1 is down". Empty if unknown. */
  whyNoSource(digest: string): string;
  /** Why a node that has the image may be unreachable, with the fix. */
  natAdvice?(digest: string): string | undefined;
}

export interface ImageProviderOptions {
  readonly images: Pick<ImageStore, "find" | "inspect" | "pull" | "resolve">;
  readonly registries: Pick<Registries, "resolve" | "origin">;
  readonly peers: PeerOrigins;
  /** Returns the credentials for a registry ("docker.io"), best first. Empty means anonymous access. */
  readonly loginsFor: (registry: string, signal: AbortSignal, serviceId?: string) => Promise<readonly RegistryLogin[]>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** More concurrent pulls would only compete for the same network link and disk. */
const PULLS_MAX = 8;
/** An image ID cannot be pulled from a registry. */
const ID = /^sha256:[0-9a-f]+$/;
/** How long a task that has a local copy waits for its tag to be resolved. */
const LOOKUP_MS = 10_000;

interface Pull {
  readonly reference: ImageReference;
  readonly serviceId: string | undefined;
  readonly isLocal: boolean;
  /** The tag's root descriptor, if it was already resolved. */
  readonly root?: Descriptor;
}

export class ImageProvider {
  readonly #options: ImageProviderOptions;
  readonly #fetches = new SharedWork<ByteProgress>();
  readonly #lookups = new SharedWork<Descriptor>();
  readonly #pulls = new Semaphore(PULLS_MAX);
  readonly #outages: RegistryOutages;

  constructor(options: ImageProviderOptions) {
    this.#options = options;
    this.#outages = new RegistryOutages(options.clock);
  }

  /**
   * `report` receives messages for the task's status. Rejects with the registry's message, as Unavailable if a retry may
   * succeed.
   */
  async provide(wanted: RequestedImage, report: ReportProgress, signal: AbortSignal): Promise<ProvidedImage> {
    const { files } = wanted;
    const image = await this.#provide(wanted, report, signal).catch((error: unknown) => {
      if (files === undefined || !isSwarmError(error)) throw error;
      // Whoever knows a layer's digest can list it in an image of their own.
      const why = error.message.replaceAll(/sha256:[0-9a-f]{64}/g, "the data");
      throw rewrap(error, `project files ${files.path} are unavailable: ${why}; "tsswarm up" sends lost files again`);
    });
    if (filesStackOf(image.config) === files?.stack) return image;
    throw preconditionError(
      files === undefined
        ? `image ${wanted.image} holds a stack's project files, which only "tsswarm up" can mount`
        : `project files ${files.path} were not stored for stack ${files.stack}`,
    );
  }

  async #provide(wanted: RequestedImage, report: ReportProgress, signal: AbortSignal): Promise<ProvidedImage> {
    const digest = imageDigestOf(wanted);
    const here = await this.#find(wanted);
    if (wanted.pinsLater === true && digest !== undefined)
      await this.#checkPublished(wanted, here, signal).catch((error: unknown) => {
        throw withLoginHint(wanted, error);
      });
    if (here === undefined && ID.test(wanted.image)) throw noSuchImage(wanted.image);
    const mayHaveMoved = digest === undefined && !ID.test(wanted.image) && here?.from === "registry";
    if (here !== undefined && !mayHaveMoved) return this.#resolve(wanted, here);
    // Pulling by digest moves no tag.
    const reference = { ...parseImageReference(wanted.image), digest };
    const pull = { reference, serviceId: wanted.serviceId, isLocal: wanted.localImage !== undefined };
    try {
      await (here === undefined ? this.#pull(pull, report, signal) : this.#refresh({ ...pull, here }, report, signal));
    } catch (error) {
      signal.throwIfAborted();
      throw withDemoHint(wanted.image, await this.#explained(wanted, withLoginHint(wanted, error)));
    }
    const fetched = await this.#find(wanted);
    if (fetched === undefined) throw unavailable(`image ${wanted.image} was removed right after it was pulled`);
    return this.#resolve(wanted, fetched);
  }

  /** Another node chose the digest. Unless the repository has it, that node could make this one run any image. */
  async #checkPublished(wanted: RequestedImage, here: FoundImage | undefined, signal: AbortSignal): Promise<void> {
    const reference = { ...parseImageReference(wanted.image), digest: wanted.imageDigest };
    const known = here === undefined ? [] : (await this.#options.images.inspect(here.id)).repoDigests;
    if (known.includes(`${familiarRepository(reference)}@${wanted.imageDigest}`)) return;
    await this.#lookUp({ reference, serviceId: wanted.serviceId, isLocal: false }, signal);
  }

  /** Where an emulator is registered, a build for another platform under a service's name would run unnoticed. */
  async #resolve({ image, imageDigest, pinsLater }: RequestedImage, found: FoundImage): Promise<ProvidedImage> {
    const { crossBuiltFor, digest, from, id } = found;
    const isFirstPull = pinsLater === true && imageDigest === undefined && from === "registry" && digest !== "";
    if (crossBuiltFor === undefined || ID.test(image))
      return { ...(await this.#options.images.resolve(id)), ...(isFirstPull && { pulledDigest: digest }) };
    throw preconditionError(
      `image ${image} was built for ${crossBuiltFor}, not for this node: build it for this node's platform too, or specify its ID to run it with an emulator`,
    );
  }

  /** Pulls a tag if it has moved or was pulled for another platform. On failure, the local copy is used. */
  async #refresh(
    pull: Pull & { readonly here: FoundImage },
    report: ReportProgress,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, images, logger } = this.#options;
    const { domain } = pull.reference;
    if (this.#outages.isDown(domain)) return;
    const startMs = clock.monotonicMs();
    try {
      const root = await this.#lookUp(pull, signal);
      const known = await images.find(root.digest);
      if (known?.id !== pull.here.id || known.isForeign === true) await this.#pull({ ...pull, root }, report, signal);
      this.#outages.succeeded(domain);
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      this.#outages.failed(domain, { error, startMs });
      const image = familiarReference(pull.reference);
      logger.warn("failed to pull the image, so the task uses the local copy", { image, error: errorText(error) });
    }
  }

  /** Tasks of one service that start together share a request. */
  async #lookUp(pull: Pull, signal: AbortSignal): Promise<Descriptor> {
    const { reference, serviceId = "" } = pull;
    const deadline = { clock: this.#options.clock, ms: LOOKUP_MS, what: `the request to ${reference.domain}` };
    let root: Descriptor | undefined;
    const work: Work<Descriptor> = (onProgress, parent) =>
      withDeadline({ ...deadline, parent }, async (until) => {
        const registry = await this.#registry(pull, until);
        onProgress(await registry.resolve(until));
      });
    const key = `${serviceId} ${fullReference(reference)}`;
    await this.#lookups.join(key, { work, onProgress: (found) => (root = found) }, signal);
    return defined(root, "the result of a lookup");
  }

  async #pull(pull: Pull, report: ReportProgress, signal: AbortSignal): Promise<void> {
    const { reference, root, serviceId = "" } = pull;
    report(pullProgress());
    const state = { isOwn: false };
    const work: Work<ByteProgress> = (onProgress, until) => {
      state.isOwn = true;
      return this.#pulls.run(() => this.#fetch(pull, onProgress, until), until);
    };
    const join = (key: string): Promise<void> =>
      this.#fetches.join(key, { work, onProgress: (bytes) => report(pullProgress(bytes)) }, signal);
    const key = reference.digest ?? `${fullReference(reference)} ${root?.digest ?? ""}`;
    await join(key).catch((error: unknown) => {
      // The fetch may have been that of another service, which lacks this one's credentials.
      if (state.isOwn || !isSwarmError(error, "Unauthenticated", "PermissionDenied", "NotFound")) throw error;
      return join(`${key} ${serviceId}`);
    });
  }

  async #registry({ reference, serviceId }: Pull, signal: AbortSignal): Promise<RegistryAccess> {
    const { loginsFor, registries } = this.#options;
    return new RegistryAccess({ registries, reference, logins: await loginsFor(reference.domain, signal, serviceId) });
  }

  /** Looks up by digest only, if there is one. An image loaded before digests were recorded is matched by name. */
  async #find(wanted: RequestedImage): Promise<FoundImage | undefined> {
    const { images } = this.#options;
    const digest = imageDigestOf(wanted);
    if (digest === undefined) return images.find(wanted.image);
    const exact = await images.find(digest);
    if (exact !== undefined && exact.isForeign !== true) return exact;
    if (wanted.image.includes("@")) return undefined;
    const named = await images.find(wanted.image);
    return named?.digest === "" ? named : undefined;
  }

  /** Explains why an image with the same name on this node was not used. */
  async #explained(wanted: RequestedImage, error: unknown): Promise<unknown> {
    const named = wanted.image.includes("@") ? undefined : await this.#options.images.find(wanted.image);
    if (named === undefined || !isSwarmError(error)) return error;
    const other = `this node has a different image with that name (${named.digest})`;
    return rewrap(error, `${error.message}; ${other}`);
  }

  /** Tries other nodes first, and the registry for anything they lack. */
  async #fetch(pull: Pull, onProgress: (bytes: ByteProgress) => void, signal: AbortSignal): Promise<void> {
    const { clock, images, peers } = this.#options;
    const { isLocal, reference } = pull;
    const registry =
      familiarRepository(reference) === FILES_REPOSITORY ? undefined : await this.#registry(pull, signal);
    const named = pull.root ?? (reference.digest === undefined ? await registry?.resolve(signal) : undefined);
    const digest = named?.digest ?? reference.digest ?? "";
    const end = peers.begin(digest);
    let hasSource = false;
    try {
      const search = { clock, digest, isLocal, peers: (until: AbortSignal) => peers.origins(digest, until) };
      const source = await (registry === undefined
        ? peerSource(search, signal)
        : firstSource({ ...search, registry, resolve: async (until) => named ?? registry.resolve(until) }, signal));
      hasSource = true;
      const progress = new PullProgress();
      for await (const line of images.pull({ reference, ...source }, signal)) onProgress(progress.add(line));
    } catch (error) {
      const reason = peers.whyNoSource(digest);
      const advice = reason === "" ? (hasSource ? undefined : peers.natAdvice?.(digest)) : `${reason}. Start that node`;
      if (advice === undefined || !isSwarmError(error)) throw error;
      const name = familiarRepository(reference);
      const text = `image ${name} is unavailable: ${advice}, or load the image on another one (pulling it failed: ${error.message})`;
      throw rewrap(error, text);
    } finally {
      end();
    }
  }
}

/** The registry's error suggests a plain `login`, which does not reach the nodes. */
function withLoginHint({ serviceId = "" }: RequestedImage, error: unknown): unknown {
  if (serviceId === "" || !isSwarmError(error, "Unauthenticated", "PermissionDenied")) return error;
  return rewrap(error, `${error.message}; for a service, use "login --cluster" or deploy with --with-registry-auth`);
}
