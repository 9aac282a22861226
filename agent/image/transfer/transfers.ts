// Pulls and pushes images. Connects the image store and the registry client, which do not depend on each other.

import { childSignal } from "../../../proto/base/abort.ts";
import { SwarmError, invalid, notFound } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { ImageProgress, type PullImageRequest, type PushImageRequest } from "../../../proto/gen/local.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import { normalizeArchitecture } from "../../../proto/model/image/architecture.ts";
import {
  type ImageReference,
  familiarReference,
  familiarRepository,
  parseImageReference,
} from "../../../proto/model/image/reference.ts";
import type { BlobProgress, Registries } from "../content.ts";
import type { ImageStore } from "../store/image-store.ts";
import { type Platform, parsePlatform, platformText } from "../platform.ts";
import { ProgressFeed } from "./progress-feed.ts";

export interface TransfersOptions {
  readonly images: Pick<ImageStore, "find" | "pull" | "outgoing" | "inspect" | "list" | "pushed">;
  readonly registries: Registries;
}

export class Transfers {
  readonly #options: TransfersOptions;

  constructor(options: TransfersOptions) {
    this.#options = options;
  }

  /** Pulls an image, or every tag of a repository, and yields Docker's progress lines. */
  async *pull(
    { allTags, login, platform, reference: text }: PullImageRequest,
    signal: AbortSignal,
  ): AsyncGenerator<ImageProgress> {
    const { images, registries } = this.#options;
    const reference = parseImageReference(text);
    const own = credentialsFor(reference, login);
    const target = platform === "" ? undefined : parsePlatform(platform);
    const wanted = allTags
      ? (await registries.tags(reference, own, signal)).map((tag) => ({ ...reference, tag, digest: undefined }))
      : [reference];
    let isNewer = false;
    const warnings: WarningText[] = [];
    for (const one of wanted) {
      const root = await registries.resolve(one, own, signal);
      const name = familiarReference(one);
      const before = await images.find(name);
      yield line(`${one.digest ?? one.tag ?? ""}: Pulling from ${one.path}`);
      const origins = [registries.origin(one, own)];
      const request = { reference: one, root, origins, ...(platform === "" ? {} : { platform }) };
      yield* images.pull(request, signal);
      const now = await images.find(name);
      if (target !== undefined) warnings.push(...(await this.#otherPlatform(name, target)));
      isNewer ||= before?.id !== now?.id || before?.digest !== now?.digest;
    }
    const name = allTags ? familiarRepository(reference) : familiarReference(reference);
    yield line(`Status: ${isNewer ? "Downloaded newer image" : "Image is up to date"} for ${name}`);
    yield* warnings.map(line);
  }

  /**
   * Pushes an image, or every local tag of its repository. With `imageId`, pushes that image under the reference,
   * whatever the local tag refers to. Throws NotFound if there is none.
   */
  async *push(
    { allTags, imageId, login, reference: text }: PushImageRequest & { readonly imageId?: string },
    signal: AbortSignal,
  ): AsyncGenerator<ImageProgress> {
    const { images, registries } = this.#options;
    const reference = parseImageReference(text);
    const own = credentialsFor(reference, login);
    const repository = familiarRepository(reference);
    const names = allTags ? await this.#tagsHere(repository) : [familiarReference(reference)];
    const [first] = names;
    if (first === undefined || (await images.find(imageId ?? first)) === undefined)
      throw notFound(`An image does not exist locally with the tag: ${repository}`);
    yield line(`The push refers to repository [${reference.domain}/${reference.path}]`);
    for (const name of names) {
      const image = await images.outgoing(imageId ?? name, signal);
      for (const note of image.notes ?? []) yield line(note);
      const target = { reference: parseImageReference(name), login: own };
      const layers = new Set(image.blobs.filter(isLayer).map(({ descriptor }) => descriptor.digest));
      const feed = new ProgressFeed();
      const report = ({ digest, doneBytes, status, totalBytes }: BlobProgress): void => {
        // Lines without byte counts are also printed when the output is not a terminal.
        const counts = status === "Pushing" ? { doneBytes, totalBytes } : {};
        if (layers.has(digest)) feed.report({ layer: digest, status, ...counts });
      };
      const until = childSignal(signal);
      try {
        const work = registries.push(target, image, report, until.signal).then(async ({ digest }) => {
          const hasMoved = imageId !== undefined && (await images.find(name))?.id !== imageId;
          await images.pushed(hasMoved ? imageId : name, target.reference, digest);
        });
        yield* feed.until(work, () => until.abort(new SwarmError("Cancelled", "the push is no longer needed")));
      } finally {
        until.release();
      }
      yield line(`${target.reference.tag ?? ""}: digest: ${image.root.digest} size: ${image.root.sizeBytes}`);
    }
  }

  /** An image without a multi-platform index is pulled whatever platform was requested. Docker warns about this too. */
  async #otherPlatform(name: string, wanted: Platform): Promise<readonly WarningText[]> {
    const { architecture, os } = await this.#options.images.inspect(name);
    if (architecture === "" || (normalizeArchitecture(architecture) === wanted.architecture && os === wanted.os))
      return [];
    return [
      asWarning(
        "other-platform",
        `WARNING: image with reference ${name} was found but its platform (${os}/${architecture}) does not match the specified platform (${platformText(wanted)})`,
      ),
    ];
  }

  async #tagsHere(repository: string): Promise<readonly string[]> {
    const images = await this.#options.images.list();
    const names = images.flatMap(({ tags }) => tags);
    return names.filter((name) => familiarRepository(parseImageReference(name)) === repository).sort();
  }
}

/** Ensures that credentials go only to their own registry. Throws InvalidArgument if they are for another. */
export function credentialsFor(
  { domain }: ImageReference,
  login: RegistryLogin | undefined,
): RegistryLogin | undefined {
  if (login === undefined || login.registry === domain) return login;
  throw invalid(`the credentials are for ${login.registry}, but the image is on ${domain}`);
}

function line(status: string): ImageProgress {
  return ImageProgress.create({ status });
}

/** Configs are pushed without progress lines. */
function isLayer({ descriptor }: { readonly descriptor: { readonly mediaType: string } }): boolean {
  return !/\.config\.|container\.image\./.test(descriptor.mediaType);
}
