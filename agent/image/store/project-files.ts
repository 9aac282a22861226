// Stores uploaded project files as images, and removes those that no service has needed for a while.

import { createHash } from "node:crypto";
import { exhausted, invalid, unavailable } from "../../../proto/base/errors.ts";
import { memberHeader } from "../../../proto/base/tar-blocks.ts";
import { printBytes } from "../../../proto/base/units.ts";
import type { FilesUpload } from "../../../proto/gen/local.ts";
import {
  FILES_BYTES_MAX,
  FILES_ENTRIES_MAX,
  FILES_STACK_LABEL,
  STACK_LENGTH_MAX,
  filesStackOf,
} from "../../../proto/model/image/project-files.ts";
import { checkFilesSpace } from "./files-space.ts";
import type { StoredImage } from "./image-index.ts";
import { digestOf } from "./image-metadata.ts";
import type { ImageStorage } from "./image-storage.ts";
import type { ImageIngester } from "./ingest.ts";

export interface ProjectFileStoreOptions {
  readonly storage: ImageStorage;
  readonly intake: ImageIngester;
  readonly inUse: () => ReadonlyMap<string, number>;
  /** Returns the IDs of those that the cluster needs, or may need. */
  readonly needed: (images: readonly StoredImage[], signal: AbortSignal) => Promise<Iterable<string>>;
}

/** Covers the time between an upload and its deployment. */
const UNNEEDED_MS = 3_600_000;
const UPLOADS_PER_STACK_MAX = 500;
/** Allows for each entry's headers and padding. */
const ARCHIVE_BYTES_MAX = FILES_BYTES_MAX + FILES_ENTRIES_MAX * 2_048;

export class ProjectFileStore {
  readonly #options: ProjectFileStoreOptions;
  readonly #startedAtMs: number;
  /** By image ID. Labels cannot identify an upload, because any build can set them. */
  readonly #uploads = new Map<string, FilesUpload>();
  /** The bytes received of each upload that is not stored yet. */
  readonly #incoming = new Map<FilesUpload, number>();

  constructor(options: ProjectFileStoreOptions) {
    this.#options = options;
    this.#startedAtMs = options.storage.clock.now();
  }

  /** Returns the image's digest once it is on disk. A repeated upload is not read. */
  async store(upload: FilesUpload, tar: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<string> {
    const { intake, storage } = this.#options;
    const { archiveHash, stack } = upload;
    if (stack === "" || stack.length > STACK_LENGTH_MAX) throw invalid("project files need the name of their stack");
    for (const id of this.#uploads.keys()) if (!storage.images.has(id)) this.#uploads.delete(id);
    const earlier = [...this.#uploads].filter(([, each]) => each.stack === stack);
    let id = earlier.find(([, each]) => each.archiveHash === archiveHash)?.[0] ?? "";
    if (id === "") {
      if (earlier.length >= UPLOADS_PER_STACK_MAX)
        throw exhausted(
          `stack ${stack} has stored ${UPLOADS_PER_STACK_MAX} versions of its files: unused ones are removed after an hour, or by "tsswarm image prune"`,
        );
      const config = { Labels: { [FILES_STACK_LABEL]: stack } };
      const options = { reference: "", message: "project files", config, entriesMax: FILES_ENTRIES_MAX + 1 };
      try {
        for await (const { imageId } of intake.importTar(options, this.#layer(upload, tar), signal)) id = imageId;
      } finally {
        this.#incoming.delete(upload);
      }
      this.#uploads.set(id, upload);
    }
    storage.used(id);
    const image = storage.images.get(id);
    if (image === undefined) throw unavailable("the files were pruned right after they were stored: try again");
    return digestOf(image);
  }

  async removeUnneeded(signal: AbortSignal): Promise<void> {
    const { inUse, needed, storage } = this.#options;
    const all = (): StoredImage[] =>
      [...storage.images.values()].filter(
        ({ document, tags }) => tags.length === 0 && filesStackOf(document) !== undefined,
      );
    for (const id of await needed(all(), signal)) storage.used(id);
    // A node that has just started may not have resumed its membership or restored its cluster yet.
    const isExpired = (image: StoredImage): boolean =>
      storage.clock.now() - Math.max(this.#startedAtMs, storage.lastUsedAtMs(image)) >= UNNEEDED_MS &&
      !inUse().has(image.id);
    let expired = all().filter(isExpired);
    if (expired.length === 0) return;
    await storage.change((images) => {
      expired = all().filter(isExpired);
      return new Map([...images].filter(([, image]) => !expired.includes(image)));
    });
    await storage.discard(expired);
  }

  /**
   * Starts with an entry of a random name. Nodes reuse any layer whose digest an image lists, so the digest must not
   * follow from a guess of the content. It also keeps the tar from being read as a compressed one.
   */
  async *#layer(upload: FilesUpload, tar: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    yield memberHeader({ path: Buffer.from(this.#options.storage.random.bytes(16)).toString("hex"), size: 0 });
    const hash = createHash("sha256");
    let bytes = 0;
    for await (const chunk of tar) {
      if ((bytes += chunk.length) > ARCHIVE_BYTES_MAX)
        throw invalid(`project files are limited to ${printBytes(FILES_BYTES_MAX)}`);
      await checkFilesSpace(this.#options.storage.dir, this.#incoming.set(upload, bytes).values());
      hash.update(chunk);
      yield chunk;
    }
    if (hash.digest("hex") !== upload.archiveHash)
      throw invalid("the files changed while they were being sent: try again");
  }
}
