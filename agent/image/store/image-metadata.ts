// Image metadata other than tags: the original manifests, where they came from, and when each image was last used. It
// is stored in a separate file that older releases ignore, so an image without an entry was loaded by such a release.

import type { DurableFile } from "../../../proto/base/durable.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { InventoryImage } from "../../../proto/gen/blobs.ts";
import { filesStackOf } from "../../../proto/model/image/project-files.ts";
import type { Descriptor } from "../content.ts";
import { type ImageDocument, record } from "../image-config.ts";

/** One form in which an image was received or packed. The same files may have several manifests. */
export interface ImageRoot {
  /** The chain from the root document (the index, if there is one) to the image's own manifest. */
  readonly manifests: readonly Descriptor[];
  readonly config: Descriptor;
  /** Lowest first. Their blobs may have been removed (see ContentStore.has). */
  readonly layers: readonly Descriptor[];
  /** An archive's other content under the root: other platforms and attestations. */
  readonly beside: readonly Descriptor[];
  /** The repositories in which the image has this digest, such as "docker.io/library/nginx". */
  readonly repositories: readonly string[];
  /** Whether one of those repositories is known to have it. The image may have come entirely from other nodes. */
  readonly isInRegistry: boolean;
  /** It was only ever pulled by digest. Any deployer can add such a root to an image whose config they know. */
  readonly isByDigest?: boolean | undefined;
}

/** By tag, the stacks whose deployers may use it (proto/model/users/images.ts). */
export type TagStacks = Readonly<Record<string, readonly string[]>>;

/** Set while no user has built, loaded, pulled or tagged the image on this node. See cleanup/old-builds.ts. */
export interface CleanupMark {
  /** It was built for a deploy. Otherwise it was fetched by digest, and only the leader knows what it is. */
  readonly isBuild: boolean;
  /** The ID of the cluster that has deployed it since it was last built. */
  readonly deployedIn?: string | undefined;
}

export const BUILD: CleanupMark = { isBuild: true };
export const COPY: CleanupMark = { isBuild: false };

export interface ImageMetadata {
  /** The first root provides the image's digest. */
  readonly roots: readonly ImageRoot[];
  /** Tags that were resolved by a registry. All other tags were assigned locally. */
  readonly pulledTags: readonly string[];
  /** May list tags that the image no longer has, and the build scope of a deployer who built it without a tag. */
  readonly tagStacks?: TagStacks | undefined;
  /** By tag. */
  readonly taggedAtMs?: Readonly<Record<string, number | undefined>> | undefined;
  /** See inherited.ts. It may also list tags that the image no longer has. */
  readonly inheritedTags?: readonly string[] | undefined;
  readonly mark?: CleanupMark | undefined;
  readonly cameAtMs: number;
  /** When a container last used the image. */
  readonly lastUsedAtMs: number;
}

export const NO_METADATA: ImageMetadata = { roots: [], pulledTags: [], cameAtMs: 0, lastUsedAtMs: 0 };

const VERSION = 1;
/** The leader's limit per image. */
const PUBLISHED_IN_MAX = 10;

export class MetadataFile {
  readonly path: string;
  readonly #logger: Logger;

  constructor(options: { readonly path: string; readonly logger: Logger }) {
    this.path = options.path;
    this.#logger = options.logger;
  }

  /** Returns the metadata by image ID. An unreadable file loses digests and timestamps, but no images. */
  async read(): Promise<ReadonlyMap<string, ImageMetadata>> {
    const message =
      "failed to read image metadata: images can still run, but cannot be pushed with their original digests";
    const entries = await readJsonFile(this.path, {
      versionMax: VERSION,
      decode: ({ images }) => Object.entries(record(images, "images") as Readonly<Record<string, ImageMetadata>>),
      onDamaged: (error) => this.#logger.error(message, { file: this.path, error: errorText(error) }),
    });
    return new Map(entries);
  }

  /** Serializes the metadata as a file to be written. */
  file(images: Iterable<ImageMetadata & { readonly id: string }>): DurableFile {
    const entries = [...images].map(
      ({ id, roots, pulledTags, tagStacks, taggedAtMs, inheritedTags, mark, cameAtMs, lastUsedAtMs }) => {
        return [id, { roots, pulledTags, tagStacks, taggedAtMs, inheritedTags, mark, cameAtMs, lastUsedAtMs }] as const;
      },
    );
    const bytes = Buffer.from(JSON.stringify({ version: VERSION, images: Object.fromEntries(entries) }));
    return { path: this.path, temporary: `${this.path}.new`, bytes };
  }
}

/** Returns all content needed to send an image exactly as it was received. */
export function contentOf(root: ImageRoot): readonly Descriptor[] {
  return [...root.manifests, root.config, ...root.layers, ...root.beside];
}

/** The roots that the image's tags stand for, and that pushes and builds may use. */
export function namedRoots({ roots }: ImageMetadata): readonly ImageRoot[] {
  const named = roots.filter(({ isByDigest }) => isByDigest !== true);
  return named.length > 0 ? named : roots;
}

/** One entry for each digest that a service can pin the image by. */
export function inventoryOf({
  document,
  mark,
  roots,
}: ImageMetadata & { readonly document: ImageDocument }): readonly InventoryImage[] {
  const filesStack = filesStackOf(document);
  return roots.flatMap(({ isInRegistry, manifests, repositories }) =>
    manifests.map(({ digest }) => ({
      digest,
      publishedIn: isInRegistry ? repositories.slice(0, PUBLISHED_IN_MAX) : [],
      isLocal: !isInRegistry && repositories.length === 0,
      ...(filesStack !== undefined && { filesStack }),
      ...(mark?.isBuild === true && { isBuild: true }),
    })),
  );
}

/** Returns the "sha256:<hex>" that the image's tags point to, or "" if it is unknown. */
export function digestOf({ roots }: ImageMetadata): string {
  return roots[0]?.manifests[0]?.digest ?? "";
}
