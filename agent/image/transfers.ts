// Images between this node and registries: what a name stands for, pull and push. It joins the store, which knows no registry, with the
// registries, which know no store.

import { childOf, withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, errorText } from "../../proto/base/errors.ts";
import {
  ImageProgress,
  type PullImageRequest,
  type PushImageRequest,
  type ResolveImageResponse,
} from "../../proto/gen/local.ts";
import type { Platform, RegistryLogin } from "../../proto/gen/specs.ts";
import { architectureOf } from "../../proto/model/architecture.ts";
import {
  type ImageReference,
  familiarReference,
  familiarRepository,
  parseImageReference,
} from "../../proto/model/image-reference.ts";
import { demoHint } from "../../proto/model/no-such-image.ts";
import type { BlobProgress, Descriptor, Origin, Registries } from "./content.ts";
import type { ImageStore } from "./image-store.ts";
import { parsePlatform } from "./platform.ts";
import { platformsOf, volumesOf } from "./platforms.ts";
import { ProgressFeed } from "./progress-feed.ts";
import type { ImageCalls } from "./store-calls.ts";

export interface TransfersOptions {
  readonly images: Pick<ImageCalls, "find" | "pull" | "outgoing" | "manifest" | "blob"> &
    Pick<ImageStore, "inspect" | "list" | "pushed">;
  readonly registries: Registries;
  readonly clock: Clock;
}

/** Somebody waits for his service; it is made without an answer as well. For the digest, and for the platforms once more. */
const RESOLVE_MS = 2_000;

export class Transfers {
  readonly #options: TransfersOptions;

  constructor(options: TransfersOptions) {
    this.#options = options;
  }

  /**
   * What a name stands for now: what was given that name here, else what its registry says. Where nobody can say, the answer has a warning,
   * and no digest but that of an earlier pull. Throws InvalidArgument for what is no name.
   */
  async resolve(
    text: string,
    login: RegistryLogin | undefined,
    signal: AbortSignal,
    { withVolumes = false }: { readonly withVolumes?: boolean | undefined } = {},
  ): Promise<ResolveImageResponse> {
    const { images } = this.#options;
    const reference = parseImageReference(text);
    const held = await images.find(text);
    // One image may be called by several digests: who names one means that.
    const digest = reference.digest ?? held?.digest ?? "";
    if (held?.from === "here") {
      const warning = digest === "" ? withoutDigest(text) : "";
      return { digest, platforms: await this.#platformsHere(text, digest, signal), warning };
    }
    try {
      const needsVolumes = (found: string): boolean => withVolumes && found !== held?.digest;
      return { ...(await this.#ask(reference, { login, needsVolumes }, signal)), warning: "" };
    } catch (error) {
      signal.throwIfAborted();
      const why = errorText(error);
      if (held === undefined || digest === "") return { digest: "", platforms: [], warning: unknown(text, why) };
      const warning = `${why}\n${text} is taken for what this node has by that name (${digest}).`;
      return { digest, platforms: [], warning };
    }
  }

  /** Fetches an image, or every tag of a repository, and says what came of it in Docker's lines. */
  async *pull(
    { allTags, login, platform, reference: text }: PullImageRequest,
    signal: AbortSignal,
  ): AsyncGenerator<ImageProgress> {
    const { images, registries } = this.#options;
    const reference = parseImageReference(text);
    const own = loginFor(reference, login);
    const wanted = allTags
      ? (await registries.tags(reference, own, signal)).map((tag) => ({ ...reference, tag, digest: undefined }))
      : [reference];
    let isNewer = false;
    for (const one of wanted) {
      const root = await registries.resolve(one, own, signal);
      const name = familiarReference(one);
      const before = await images.find(name);
      yield line(`${one.digest ?? one.tag ?? ""}: Pulling from ${one.path}`);
      const origins = [registries.origin(one, own)];
      const request = { reference: one, root, origins, ...(platform === "" ? {} : { platform }) };
      yield* images.pull(request, signal);
      const now = await images.find(name);
      const warning = platform === "" ? undefined : await this.#otherPlatform(name, platform);
      if (warning !== undefined) yield line(warning);
      isNewer ||= before?.id !== now?.id || before?.digest !== now?.digest;
    }
    const name = allTags ? familiarRepository(reference) : familiarReference(reference);
    yield line(`Status: ${isNewer ? "Downloaded newer image" : "Image is up to date"} for ${name}`);
  }

  /** Sends an image, or every tag that its repository has here. Throws NotFound when there is none. */
  async *push(
    { allTags, login, reference: text }: PushImageRequest,
    signal: AbortSignal,
  ): AsyncGenerator<ImageProgress> {
    const { images, registries } = this.#options;
    const reference = parseImageReference(text);
    const own = loginFor(reference, login);
    const repository = familiarRepository(reference);
    const names = allTags ? await this.#tagsHere(repository) : [familiarReference(reference)];
    const [first] = names;
    if (first === undefined || (await images.find(first)) === undefined)
      throw new SwarmError("NotFound", `An image does not exist locally with the tag: ${repository}`);
    yield line(`The push refers to repository [${reference.domain}/${reference.path}]`);
    for (const name of names) {
      const image = await images.outgoing(name, signal);
      for (const note of image.notes ?? []) yield line(note);
      const target = { reference: parseImageReference(name), login: own };
      const layers = new Set(image.blobs.filter(isLayer).map(({ descriptor }) => descriptor.digest));
      const feed = new ProgressFeed();
      const tell = ({ digest, doneBytes, status, totalBytes }: BlobProgress): void => {
        // Steps without figures are those that also a file gets a line for.
        const figures = status === "Pushing" ? { doneBytes, totalBytes } : {};
        if (layers.has(digest)) feed.say({ layer: digest, status, ...figures });
      };
      const until = childOf(signal);
      try {
        const work = registries
          .push(target, image, tell, until.signal)
          .then(({ digest }) => images.pushed(name, target.reference, digest));
        yield* feed.until(work, () => until.abort(new SwarmError("Cancelled", "nobody waits for it")));
      } finally {
        until.release();
      }
      yield line(`${target.reference.tag ?? ""}: digest: ${image.root.digest} size: ${image.root.sizeBytes}`);
    }
  }

  /** An image that says nothing of platforms in its registry comes whatever was asked for; docker warns of it as well. */
  async #otherPlatform(name: string, wanted: string): Promise<string | undefined> {
    const { architecture, os } = await this.#options.images.inspect(name);
    const { architecture: other, os: otherOs } = parsePlatform(wanted);
    if (architecture === "" || (architectureOf(architecture) === other && os === otherOs)) return undefined;
    return `WARNING: image with reference ${name} was found but does not match the specified platform: wanted ${wanted}, actual: ${os}/${architecture}`;
  }

  async #tagsHere(repository: string): Promise<readonly string[]> {
    const images = await this.#options.images.list();
    const names = images.flatMap(({ tags }) => tags);
    return names.filter((name) => familiarRepository(parseImageReference(name)) === repository).sort();
  }

  /** An archive may have brought the image for several, and other nodes can have each of them from here. */
  async #platformsHere(ref: string, digest: string, signal: AbortSignal): Promise<readonly Platform[]> {
    const { images } = this.#options;
    const { architecture, os } = await images.inspect(ref);
    const own = { architecture, os };
    if (digest === "") return [own];
    const origin: Pick<Origin, "manifest" | "blob"> = {
      manifest: (wanted) => images.manifest(wanted),
      blob: (blob, range, until) => images.blob(blob.digest, range, until),
    };
    const has = (manifest: string): Promise<boolean> =>
      images.manifest(manifest).then(
        () => true,
        () => false,
      );
    try {
      const all = await platformsOf({ digest }, origin, signal, has);
      return all.length === 0 ? [own] : all;
    } catch {
      // What it came as is not here any more: it runs on machines like this one at least.
      signal.throwIfAborted();
      return [own];
    }
  }

  async #ask(
    reference: ImageReference,
    {
      login,
      needsVolumes,
    }: { readonly login: RegistryLogin | undefined; readonly needsVolumes: (digest: string) => boolean },
    parent: AbortSignal,
  ): Promise<Omit<ResolveImageResponse, "warning">> {
    const { clock, registries } = this.#options;
    const own = loginFor(reference, login);
    const patience = { clock, ms: RESOLVE_MS, what: `the answer of ${reference.domain}`, parent };
    const { digest, ...root } = await withDeadline(patience, (signal) => registries.resolve(reference, own, signal));
    // Neither is needed to run it: each node finds out for itself whether the image is for it.
    const read = <T>(
      reader: (root: Descriptor, origin: Origin, signal: AbortSignal) => Promise<T>,
    ): Promise<T | undefined> =>
      withDeadline(patience, async (signal) =>
        reader({ ...root, digest }, registries.origin(reference, own), signal),
      ).catch(() => undefined);
    const [platforms = [], volumes] = await Promise.all([
      read(platformsOf),
      needsVolumes(digest) ? read(volumesOf) : undefined,
    ]);
    parent.throwIfAborted();
    return { digest, platforms, ...(volumes === undefined ? {} : { volumes }) };
  }
}

/** A password goes to the registry that it is for. Throws InvalidArgument when it is another's. */
function loginFor({ domain }: ImageReference, login: RegistryLogin | undefined): RegistryLogin | undefined {
  if (login === undefined || login.registry === domain) return login;
  throw new SwarmError("InvalidArgument", `the login is for ${login.registry}, and the image is on ${domain}`);
}

/** Docker's words, with the reason before them. */
function unknown(name: string, why: string): string {
  const hint = demoHint(name);
  return `${why}${hint === undefined ? "" : `\n${hint}`}
image ${name} could not be accessed on a registry to record
its digest. Each node will access ${name} independently,
possibly leading to different nodes running different
versions of the image.`;
}

function withoutDigest(name: string): string {
  return `${name} was loaded here by an older tsswarm, which kept no digest of it.
Nodes that lack it look for that name in a registry; load it again to have them run this image.`;
}

function line(status: string): ImageProgress {
  return ImageProgress.create({ status });
}

/** Configurations go along unseen. */
function isLayer({ descriptor }: { readonly descriptor: { readonly mediaType: string } }): boolean {
  return !/\.config\.|container\.image\./.test(descriptor.mediaType);
}
