// What a node knows of its images beside their names: what they came as, from where, when each was used last. A file of its own, which
// releases that know nothing of it leave alone; an image that is missing in it is one that was loaded by such a release.

import { readFile } from "node:fs/promises";
import type { DurableFile } from "../../proto/base/durable.ts";
import { errorText, isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { newerFile } from "../../proto/base/newer-file.ts";
import type { InventoryImage } from "../../proto/gen/blobs.ts";
import type { Descriptor } from "./content.ts";
import { parseJson, record } from "./image-config.ts";

/** One form that an image came in or was packed in: the same files may have several manifests. */
export interface ImageRoot {
  /** From what names stand for (an index, where there is one) to the image's own manifest. */
  readonly manifests: readonly Descriptor[];
  readonly config: Descriptor;
  /** Lowest first. Their blobs may be gone (ContentStore.has). */
  readonly layers: readonly Descriptor[];
  /** What else an archive had below the root: other platforms, statements. */
  readonly beside: readonly Descriptor[];
  /** "docker.io/library/nginx": where it is called by this digest. */
  readonly repositories: readonly string[];
  /** Whether one of them was seen to have it; other nodes may have given it all. */
  readonly isInRegistry: boolean;
}

export interface ImageFacts {
  /** The one that it is called by first. */
  readonly roots: readonly ImageRoot[];
  /** Names whose meaning a registry has told; all others were given here. */
  readonly pulledTags: readonly string[];
  readonly cameAtMs: number;
  /** When a container last had it. */
  readonly lastUsedAtMs: number;
}

export const NO_FACTS: ImageFacts = { roots: [], pulledTags: [], cameAtMs: 0, lastUsedAtMs: 0 };

const VERSION = 1;
/** The leader accepts no more for one image. */
const PUBLISHED_IN_MAX = 10;

export class FactsFile {
  readonly path: string;
  readonly #logger: Logger;

  constructor(options: { readonly path: string; readonly logger: Logger }) {
    this.path = options.path;
    this.#logger = options.logger;
  }

  /** By image id. One that cannot be read costs digests and times, but no image. */
  async read(): Promise<ReadonlyMap<string, ImageFacts>> {
    let bytes: Uint8Array;
    try {
      bytes = await readFile(this.path);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return new Map();
      throw error;
    }
    try {
      const document = record(parseJson(bytes, this.path), this.path);
      if (Number(document["version"]) > VERSION) throw newerFile(this.path);
      return new Map(Object.entries(record(document["images"], "images") as Readonly<Record<string, ImageFacts>>));
    } catch (error) {
      if (isSwarmError(error, "FailedPrecondition")) throw error;
      this.#logger.error("what images came as is forgotten: they can be run, but not pushed as they were", {
        file: this.path,
        error: errorText(error),
      });
      return new Map();
    }
  }

  /** What makes it say this. */
  file(images: Iterable<ImageFacts & { readonly id: string }>): DurableFile {
    const entries = [...images].map(({ id, roots, pulledTags, cameAtMs, lastUsedAtMs }) => {
      return [id, { roots, pulledTags, cameAtMs, lastUsedAtMs }] as const;
    });
    const bytes = Buffer.from(JSON.stringify({ version: VERSION, images: Object.fromEntries(entries) }));
    return { path: this.path, temporary: `${this.path}.new`, bytes };
  }
}

/** All that must be kept for an image to go out as it came. */
export function contentOf(root: ImageRoot): readonly Descriptor[] {
  return [...root.manifests, root.config, ...root.layers, ...root.beside];
}

/** One entry for each digest that a service can pin the image by. */
export function inventoryOf({ roots }: ImageFacts): readonly InventoryImage[] {
  return roots.flatMap(({ isInRegistry, manifests, repositories }) =>
    manifests.map(({ digest }) => ({
      digest,
      publishedIn: isInRegistry ? repositories.slice(0, PUBLISHED_IN_MAX) : [],
      isLocal: !isInRegistry && repositories.length === 0,
    })),
  );
}

/** "sha256:<hex>" that names stand for; "": not known. */
export function digestOf({ roots }: ImageFacts): string {
  return roots[0]?.manifests[0]?.digest ?? "";
}
