// Which images a node has and what they are called. Held in memory; on the disk as one small file that is replaced whole, and
// the configurations as content-addressed blobs, and what else is known of them in a second file. A change is on the disk before
// anyone sees it.

import { mkdir, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { newerFile } from "../../proto/base/newer-file.ts";
import { isDiskFull } from "../../proto/base/disk-full.ts";
import { writeAllDurably } from "../../proto/base/durable.ts";
import { FactsFile, type ImageFacts, NO_FACTS } from "./image-facts.ts";
import {
  chainIds,
  digestHex,
  type ImageDocument,
  isSha256,
  parseImageDocument,
  parseJson,
  record,
  sha256,
  strings,
} from "./image-config.ts";
import { finishSwap, keepSpare, writeOverSpares } from "./spare-files.ts";

export interface StoredImage extends ImageFacts {
  /** "sha256:<hex>" of the configuration. */
  readonly id: string;
  /** Familiar names ("web:1"), sorted; none for an image whose last name moved to another. */
  readonly tags: readonly string[];
  readonly configBytes: Uint8Array;
  readonly document: ImageDocument;
  /** Chain ids, lowest first. */
  readonly layers: readonly string[];
}

/** Images by id. A tag belongs to one image at most. */
export type Images = ReadonlyMap<string, StoredImage>;

const VERSION = 1;

export class ImageIndex {
  readonly #dir: string;
  readonly #logger: Logger;
  readonly #facts: FactsFile;
  #images: Images = new Map();

  constructor(options: { /** `<state>/images` */ readonly dir: string; readonly logger: Logger }) {
    this.#dir = options.dir;
    this.#logger = options.logger;
    this.#facts = new FactsFile({ path: join(options.dir, "content", "images.json"), logger: options.logger });
  }

  get images(): Images {
    return this.#images;
  }

  /** Reads the index; leaves out, with a warning, images of which `hasLayer` or a blob says that a part is gone. */
  async open(hasLayer: (chainId: string) => boolean): Promise<void> {
    await mkdir(this.#blobs, { recursive: true, mode: 0o700 });
    await mkdir(join(this.#dir, "content"), { recursive: true, mode: 0o700 });
    for (const path of [this.#facts.path, this.#file]) await finishSwap(path);
    const images = new Map<string, StoredImage>();
    const listed = await this.#readFile();
    const facts = await this.#facts.read();
    for (const { id, tags } of listed) {
      try {
        const image = storedImage(await readFile(this.#blob(id)), tags, facts.get(id));
        if (image.id !== id) throw new SwarmError("Internal", "its configuration was changed");
        if (!image.layers.every(hasLayer)) throw new SwarmError("Internal", "a layer of it is missing");
        images.set(id, image);
      } catch (error) {
        this.#logger.error("an image cannot be used; load it again", { image: id, error: errorText(error) });
      }
    }
    this.#images = images;
    const kept = new Set([...images.keys()].map(digestHex));
    for (const name of await readdir(this.#blobs)) if (!kept.has(name)) await rm(join(this.#blobs, name));
    await rm(`${this.#file}.new`, { force: true });
    await this.#keepSpares();
  }

  /** Makes `images` the truth, on the disk first. Nothing has changed when it rejects. One at a time (the caller's lock). */
  async replace(images: Images): Promise<void> {
    const before = this.#images;
    const added = [...images.keys()].filter((id) => !before.has(id));
    const bytes = listOf(images);
    // The list is the last: what the others say of images that are not listed counts for nothing.
    const files = [this.#facts.file(images.values()), { path: this.#file, temporary: `${this.#file}.new`, bytes }];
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
      // The spares are kept for removals.
      if (!isDiskFull(error) || added.length > 0 || bytes.length > listOf(before).length) throw error;
      await writeOverSpares(files);
    }
    this.#images = images;
    for (const id of before.keys()) if (!images.has(id)) await rm(this.#blob(id), { force: true });
    await this.#keepSpares();
  }

  /** Writes down when images were used last, of which nothing else depends. */
  async noteUses(images: Images): Promise<void> {
    await writeAllDurably([this.#facts.file(images.values())]);
    this.#images = images;
    await this.#keepSpares();
  }

  async #keepSpares(): Promise<void> {
    await Promise.all([this.#facts.path, this.#file].map(keepSpare)).catch((error: unknown) => {
      this.#logger.warn("cannot set aside room for removing images from a full disk", { error: errorText(error) });
    });
  }

  get #file(): string {
    return join(this.#dir, "index.json");
  }

  get #blobs(): string {
    return join(this.#dir, "blobs", "sha256");
  }

  #blob(id: string): string {
    return join(this.#blobs, digestHex(id));
  }

  async #readFile(): Promise<readonly { readonly id: string; readonly tags: readonly string[] }[]> {
    let bytes: Uint8Array;
    try {
      bytes = await readFile(this.#file);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw error;
    }
    try {
      const index = record(parseJson(bytes, this.#file), this.#file);
      if (Number(index["version"]) > VERSION) throw newerFile(this.#file);
      if (index["version"] !== VERSION || !Array.isArray(index["images"])) {
        throw new SwarmError("Internal", `it is not of version ${VERSION}`);
      }
      return index["images"].map((item: unknown) => {
        const { id, tags } = record(item, "an image");
        if (!isSha256(id)) throw new SwarmError("Internal", "an image has no id");
        return { id, tags: strings(tags, "tags") };
      });
    } catch (error) {
      if (isSwarmError(error, "FailedPrecondition")) throw error;
      throw new SwarmError(
        "FailedPrecondition",
        `${this.#file} cannot be read (${errorText(error)}); move it away, restart, and load the images again.`,
        { cause: error },
      );
    }
  }
}

function listOf(images: Images): Buffer {
  const list = [...images.values()].map(({ id, tags }) => ({ id, tags }));
  return Buffer.from(JSON.stringify({ version: VERSION, images: list }));
}

/** An image as the index holds it, from its configuration. */
export function storedImage(
  configBytes: Uint8Array,
  tags: readonly string[],
  facts: ImageFacts = NO_FACTS,
): StoredImage {
  const document = parseImageDocument(configBytes);
  return {
    ...facts,
    id: sha256(configBytes),
    tags: [...tags].sort(),
    configBytes,
    document,
    layers: chainIds(document.diffIds),
  };
}
