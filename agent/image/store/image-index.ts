// The index of a node's images and their tags, held in memory. On disk it is one small file that is replaced
// atomically, the configs as content-addressed blobs, and a metadata file. A change is durable before it becomes
// visible.

import { mkdir, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { SwarmError, errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { writeAllDurably } from "../../../proto/base/durable.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import { MetadataFile, type ImageMetadata, NO_METADATA } from "./image-metadata.ts";
import {
  chainIds,
  digestHex,
  type ImageDocument,
  isSha256,
  parseImageDocument,
  record,
  sha256,
  strings,
} from "../image-config.ts";
import { finishSwap, keepReserve, keepSpare, writeOverSpares } from "./spare-files.ts";

export interface StoredImage extends ImageMetadata {
  /** The "sha256:<hex>" of the config. */
  readonly id: string;
  /** Sorted, in familiar form ("web:1"). Empty if the last tag moved to another image. */
  readonly tags: readonly string[];
  readonly configBytes: Uint8Array;
  readonly document: ImageDocument;
  /** Chain IDs, lowest first. */
  readonly layers: readonly string[];
}

/** Images by ID. A tag belongs to at most one image. */
export type Images = ReadonlyMap<string, StoredImage>;

const VERSION = 1;

export class ImageIndex {
  readonly #dir: string;
  readonly #logger: Logger;
  readonly #metadata: MetadataFile;
  #images: Images = new Map();

  constructor(options: { /** `<state>/images` */ readonly dir: string; readonly logger: Logger }) {
    this.#dir = options.dir;
    this.#logger = options.logger;
    this.#metadata = new MetadataFile({ path: join(options.dir, "content", "images.json"), logger: options.logger });
  }

  get images(): Images {
    return this.#images;
  }

  /** Reads the index. Logs and skips images whose config is missing, or for which `ensureLayers` rejects. */
  async open(ensureLayers: (image: StoredImage) => Promise<void>): Promise<void> {
    await mkdir(this.#blobs, { recursive: true, mode: 0o700 });
    await mkdir(join(this.#dir, "content"), { recursive: true, mode: 0o700 });
    for (const path of [this.#metadata.path, this.#file]) await finishSwap(path);
    const images = new Map<string, StoredImage>();
    const listed = await this.#readFile();
    const metadata = await this.#metadata.read();
    for (const { id, tags } of listed) {
      try {
        const image = storedImage(await readFile(this.#blob(id)), tags, metadata.get(id));
        if (image.id !== id) throw new SwarmError("Internal", "its config does not match its ID");
        await ensureLayers(image);
        images.set(id, image);
      } catch (error) {
        this.#logger.error("image is unusable and must be loaded again", { image: id, error: errorText(error) });
      }
    }
    this.#images = images;
    const kept = new Set([...images.keys()].map(digestHex));
    for (const name of await readdir(this.#blobs)) if (!kept.has(name)) await rm(join(this.#blobs, name));
    await rm(`${this.#file}.new`, { force: true });
    await this.#keepSpares();
  }

  /** Replaces the index, writing it to disk first. Nothing changes if it rejects. The caller must serialize calls. */
  async replace(images: Images): Promise<void> {
    const before = this.#images;
    const added = [...images.keys()].filter((id) => !before.has(id));
    const bytes = listOf(images);
    // The list is written last, because the other files' entries for unlisted images are ignored.
    const files = [this.#metadata.file(images.values()), { path: this.#file, temporary: `${this.#file}.new`, bytes }];
    try {
      await writeAllDurably([
        ...added.map((id) => ({
          path: this.#blob(id),
          temporary: `${this.#blob(id)}.new`,
          bytes: images.get(id)?.configBytes ?? Buffer.alloc(0),
        })),
        ...files,
      ]);
    } catch (error) {
      for (const id of added) {
        for (const path of [this.#blob(id), `${this.#blob(id)}.new`]) await rm(path, { force: true });
      }
      for (const { temporary } of files) await rm(temporary, { force: true });
      // The spare files are reserved for removals.
      if (!isDiskFull(error) || added.length > 0 || bytes.length > listOf(before).length) throw error;
      await rm(this.#reserve, { force: true });
      await writeOverSpares(files);
    }
    this.#images = images;
    for (const id of before.keys()) if (!images.has(id)) await rm(this.#blob(id), { force: true });
    await this.#keepSpares();
  }

  /** Saves the images' last-used times, which nothing else depends on. */
  async noteUses(images: Images): Promise<void> {
    await writeAllDurably([this.#metadata.file(images.values())]);
    this.#images = images;
    await this.#keepSpares();
  }

  async #keepSpares(): Promise<void> {
    await Promise.all([keepSpare(this.#metadata.path), keepSpare(this.#file), keepReserve(this.#reserve)]).catch(
      (error: unknown) =>
        this.#logger.warn("failed to reserve space for removing images from a full disk", { error: errorText(error) }),
    );
  }

  get #file(): string {
    return join(this.#dir, "index.json");
  }

  get #reserve(): string {
    return join(this.#dir, "reserve");
  }

  get #blobs(): string {
    return join(this.#dir, "blobs", "sha256");
  }

  #blob(id: string): string {
    return join(this.#blobs, digestHex(id));
  }

  async #readFile(): Promise<readonly { readonly id: string; readonly tags: readonly string[] }[]> {
    const entries = await readJsonFile(this.#file, {
      versionMax: VERSION,
      decode: ({ images, version }) => {
        if (version !== VERSION || !Array.isArray(images)) throw new Error(`its version is not ${VERSION}`);
        return images.map((item: unknown) => {
          const { id, tags } = record(item, "an image");
          if (!isSha256(id)) throw new Error("an image has no ID");
          return { id, tags: strings(tags, "tags") };
        });
      },
      onDamaged: (cause) => {
        const message = `failed to read ${this.#file} (${errorText(cause)}): move it away, restart, and load the images again`;
        throw new SwarmError("FailedPrecondition", message, { cause });
      },
    });
    return entries ?? [];
  }
}

function listOf(images: Images): Buffer {
  const list = [...images.values()].map(({ id, tags }) => ({ id, tags }));
  return Buffer.from(JSON.stringify({ version: VERSION, images: list }));
}

/** Creates an index entry from an image config. */
export function storedImage(
  configBytes: Uint8Array,
  tags: readonly string[],
  metadata: ImageMetadata = NO_METADATA,
): StoredImage {
  const document = parseImageDocument(configBytes);
  return {
    ...metadata,
    id: sha256(configBytes),
    tags: [...tags].sort(),
    configBytes,
    document,
    layers: chainIds(document.diffIds),
  };
}
