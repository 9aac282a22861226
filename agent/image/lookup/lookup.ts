// Resolves an image name to the image that a service will run, for the CLI, stacks and the Docker API alike. A name
// that was built, loaded or tagged on a node refers to that image until it is pushed or pulled. Any other name is
// resolved by its registry. If that fails, a service never switches to a copy that may be outdated.

import { errorText, preconditionError } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning, reworded } from "../../../proto/base/warning.ts";
import type { TagOnNode } from "../../../proto/gen/blobs.ts";
import type { PinnedImage, ResolveImageResponse } from "../../../proto/gen/local.ts";
import type { LocalImage } from "../../../proto/gen/specs.ts";
import { parseImageReference, registryOfImage, tagOfImage } from "../../../proto/model/image/reference.ts";
import { isSameTag, localImageWarning } from "../../../proto/model/image/service-image.ts";
import { EVERY_STACK } from "../../../proto/model/users/images.ts";
import type { Descriptor } from "../content.ts";
import type { ImageStore } from "../store/image-store.ts";
import { type ClusterNames, localElsewhere, localImageAt } from "./local-names.ts";
import * as say from "./messages.ts";
import { localPlatforms } from "../platforms.ts";
import { type LookupRequest, type RegistryLookupOptions, RegistryLookup } from "./registry-lookup.ts";
import type { FoundImage } from "../store/api.ts";
import { verdictOn } from "./unresolved.ts";

export interface ImageLookupOptions extends RegistryLookupOptions, ClusterNames {
  readonly images: Pick<ImageStore, "find" | "manifest" | "blob" | "inspect">;
  readonly hostname: string;
  /** For a deployer, the tag on all managers, latest first. The first one overrides this node's own. */
  readonly assignments?: ClusterNames["findTag"];
}

export interface LookupResult extends ResolveImageResponse {
  /** The index or manifest, if a registry has just resolved it. */
  readonly root?: Descriptor;
  /** Why no service may switch to the name. */
  readonly rejection?: string;
}

const UNPINNED: ResolveImageResponse = { digest: "", platforms: [], warning: "" };

export class ImageLookup {
  readonly #options: ImageLookupOptions;
  readonly #registry: RegistryLookup;

  constructor(options: ImageLookupOptions) {
    this.#options = options;
    this.#registry = new RegistryLookup(options);
  }

  /**
   * Throws InvalidArgument for an invalid name, and FailedPrecondition if tasks could run an outdated image or different
   * ones. A service that already has the name keeps its image instead.
   */
  async resolve(request: LookupRequest, signal: AbortSignal): Promise<LookupResult> {
    const { reference: name, current } = request;
    const { rejection, ...found } = await this.describe(request, signal);
    if (rejection === undefined) return found;
    if (current !== undefined && isSameTag(current.image, name)) return kept(current, found.failure ?? rejection);
    // The Docker CLI sends the same request after a failed lookup as with --no-resolve-image, which the error suggests.
    this.#registry.forget(name);
    throw preconditionError(rejection);
  }

  /** Like `resolve`, but returns the rejection. */
  async describe(request: LookupRequest, signal: AbortSignal): Promise<LookupResult> {
    const { reference: name, current } = request;
    const { digest: named } = parseImageReference(name);
    const latest = await this.#assignedElsewhere(request, signal);
    if (latest !== undefined && latest !== "pushed") return latest;
    const held = latest === "pushed" ? undefined : await this.#options.images.find(name);
    if (request.onlyIfRebuilt === true) return this.#rebuilt(request, held, signal);
    // An image may have several digests. The one in the name takes precedence.
    if (held?.from === "here") {
      const digest = named ?? held.digest;
      if (digest === "")
        return request.isOffline === true ? UNPINNED : { ...UNPINNED, rejection: say.withoutDigest(name) };
      const found = await this.#local(name, digest, signal);
      const warning = found.warning || (await this.#surpriseOf(found, request));
      return { ...found, warning: warning || (await this.#newerElsewhere(name, found, signal)) };
    }
    const [elsewhere] =
      held === undefined && latest === undefined ? await localElsewhere(this.#options, { name, current }, signal) : [];
    if (elsewhere !== undefined) {
      // A digest in the repository does not prove that this tag was pushed: the image may have been pulled under another one.
      if (elsewhere.isReported) return { ...answerWith(elsewhere), warning: say.localElsewhere(elsewhere) };
      const { isPublished, failure } = await this.#registry.check(request, elsewhere.digest, signal);
      if (failure !== undefined) return unconfirmed(elsewhere, request, failure);
      if (!isPublished) return { ...answerWith(elsewhere), warning: say.localElsewhere(elsewhere) };
    }
    try {
      const found = await this.#registry.query(request, { heldDigest: held?.digest }, signal);
      if (found === undefined) return UNPINNED;
      return { ...found, warning: localImageWarning(elsewhere ?? current, { image: name, digest: found.digest }) };
    } catch (error) {
      signal.throwIfAborted();
      const failure = errorText(error);
      // Like a digest, an image's ID cannot refer to different images on different nodes.
      const exact = registryOfImage(name) === undefined ? (held?.digest ?? "") : named;
      if (exact !== undefined)
        return { ...UNPINNED, digest: exact, warning: asWarning("image-lookup-failed", failure) };
      return { ...(await this.#withoutRegistry(request, { held, error }, signal)), failure };
    }
  }

  /** For a digest that a client resolved earlier, returns where the image was created if the name is a local one. */
  async localImageOf(name: string, digest: string, signal: AbortSignal): Promise<LocalImage | undefined> {
    const held = await this.#options.images.find(name);
    if (held?.from === "here" && held.digest === digest) return this.#madeHere(name);
    return (await localElsewhere(this.#options, { name }, signal)).find((other) => other.digest === digest)?.local;
  }

  async #assignedElsewhere(
    { current, onlyIfRebuilt, reference: name }: LookupRequest,
    signal: AbortSignal,
  ): Promise<ResolveImageResponse | "pushed" | undefined> {
    const tag = tagOfImage(name);
    const all = (tag === undefined ? undefined : await this.#options.assignments?.(tag, signal)) ?? [];
    const running = current?.local !== undefined && isSameTag(current.image, name) ? current : undefined;
    if (running !== undefined && isAheadOf(running, all))
      return onlyIfRebuilt === true ? UNPINNED : { ...answerWith(running), warning: say.localElsewhere(running) };
    if (all[0]?.nodeId === undefined) return undefined;
    const [found] = localImageAt(name, all[0]).map(answerWith);
    if (found === undefined) return "pushed";
    if (onlyIfRebuilt !== true) return found;
    return running === undefined || running.digest === found.digest
      ? UNPINNED
      : { ...found, warning: say.followsRebuild(name, found.digest) };
  }

  async #local(name: string, digest: string, signal: AbortSignal): Promise<ResolveImageResponse> {
    const platforms = await localPlatforms(this.#options.images, { ref: name, digest }, signal);
    return { digest, platforms, warning: "", local: await this.#madeHere(name) };
  }

  /** `update --force` follows a local name to its new image. A digest from a registry is left unchanged. */
  async #rebuilt(
    { current, reference: name }: LookupRequest,
    held: FoundImage | undefined,
    signal: AbortSignal,
  ): Promise<ResolveImageResponse> {
    if (current === undefined || current.digest === "" || !isSameTag(current.image, name)) return UNPINNED;
    if (held?.from !== "here" || held.digest === "" || held.digest === current.digest) return UNPINNED;
    if (!(await this.#isLocal(current))) return UNPINNED;
    const found = await this.#local(name, held.digest, signal);
    if (mayBeEarlierBuild(found, current)) return { ...UNPINNED, warning: say.notNewerHere(current) };
    return { ...found, warning: say.followsRebuild(name, held.digest) };
  }

  /**
   * Returns a warning if a service keeps its image name but switches to a local image, which may be a leftover on this
   * manager.
   */
  async #surpriseOf(
    found: ResolveImageResponse,
    { current, reference: name }: LookupRequest,
  ): Promise<WarningText | ""> {
    if (current === undefined || !isSameTag(current.image, name) || ["", found.digest].includes(current.digest))
      return "";
    if (mayBeEarlierBuild(found, current)) return say.leavesOtherBuild(current);
    return (await this.#isLocal(current)) ? "" : say.leavesRegistry(current);
  }

  /** An admin gets this manager's image, even if a deployer has since built the name on another. */
  async #newerElsewhere(name: string, { local }: ResolveImageResponse, signal: AbortSignal): Promise<WarningText | ""> {
    const wanted = tagOfImage(name);
    if (wanted === undefined || local === undefined || this.#options.assignments !== undefined) return "";
    const newer = (await this.#options.findTag(wanted, signal)).find(
      ({ tag }) =>
        tag !== undefined && tag.createdAtMs > local.createdAtMs && tag.stacks.some((each) => each !== EVERY_STACK),
    );
    return newer === undefined ? "" : say.newerElsewhere(name, newer);
  }

  async #isLocal({ digest, local }: PinnedImage): Promise<boolean> {
    // Services pinned by an older release do not record where their image came from.
    return local !== undefined || (await this.#options.images.find(digest))?.from === "here";
  }

  async #withoutRegistry(
    { current, reference: name }: LookupRequest,
    { error, held }: { readonly held: FoundImage | undefined; readonly error: unknown },
    signal: AbortSignal,
  ): Promise<LookupResult> {
    if (current !== undefined && current.digest !== "" && isSameTag(current.image, name))
      return kept(current, errorText(error));
    const { assignments, findTag, pinnedAs } = this.#options;
    const tag = tagOfImage(name) ?? "";
    const known = [...pinnedAs(tag), ...(held === undefined ? [] : [held])].flatMap(({ digest }) => digest || []);
    const elsewhere = await findTag(tag, signal, { withWorkers: true });
    return { ...UNPINNED, ...verdictOn({ name, error, known, elsewhere, isCheckedLater: assignments !== undefined }) };
  }

  async #madeHere(name: string): Promise<LocalImage> {
    const { hostname, images } = this.#options;
    return { node: hostname, createdAtMs: (await images.inspect(name)).createdAtMs };
  }
}

/** Whether the image was built after all these assignments, by a manager that reports none and may be down. */
function isAheadOf({ local }: PinnedImage, assignments: readonly TagOnNode[]): boolean {
  const isEarlier = ({ hostname, tag }: TagOnNode): boolean =>
    hostname !== local?.node &&
    tag?.isLocal === true &&
    (tag.taggedAtMs ?? tag.createdAtMs) < (local?.createdAtMs ?? 0);
  return assignments.length > 0 && assignments.every(isEarlier);
}

/** Another manager may still have an earlier build under the name. */
function mayBeEarlierBuild({ digest, local: now }: ResolveImageResponse, current: PinnedImage): boolean {
  const { local: before } = current;
  if (now === undefined || before === undefined || digest === current.digest) return false;
  return now.node !== before.node && now.createdAtMs <= before.createdAtMs;
}

/**
 * Returns the result for a formerly local image when neither a manager nor the registry can confirm whether it was
 * pushed since.
 */
function unconfirmed(
  image: PinnedImage,
  { current, reference: name }: LookupRequest,
  failure: string,
): ResolveImageResponse {
  const answer = { ...answerWith(image), failure };
  const isOwn = current?.digest === image.digest && isSameTag(current.image, name);
  // Docker Hub denies access to unknown names, and offline clusters never reach it. Neither may fail a deploy.
  if (isOwn && registryOfImage(name) !== "docker.io") return kept(image, failure);
  return { ...answer, warning: reworded(say.localElsewhere(image), (text) => `${failure}\n${text}`) };
}

function kept(current: PinnedImage, failure: string): ResolveImageResponse {
  return { ...answerWith(current), failure, warning: say.keptDigestWarning(current, failure), kept: true };
}

function answerWith({ digest, local, pinsLater, platforms }: PinnedImage): ResolveImageResponse {
  return { digest, platforms, warning: "", ...(local && { local }), ...(pinsLater && { pinsLater }) };
}
