// Adds images to the store from any source: archives, root file systems, registries and other nodes. An image is tagged
// only when it is complete, and a failure leaves nothing visible.

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { removeTree } from "../../../native/index.ts";
import { wrapDiskFullError } from "../../../proto/base/disk-full.ts";
import { exhausted, invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { ImageProgress } from "../../../proto/gen/local.ts";
import { EVERY_STACK } from "../../../proto/model/users/images.ts";
import { Archive, spool } from "../archive/archive.ts";
import { ArchiveContent, type ArchiveImage } from "../archive/image.ts";
import { archiveImages, synthesizeManifest } from "../archive/images.ts";
import type { ChosenImage } from "../choose-image.ts";
import type { Descriptor, Origin } from "../content.ts";
import type { ImageStorage } from "./image-storage.ts";
import type { CleanupMark, ImageRoot, TagStacks } from "./image-metadata.ts";
import { type ImageRunConfig, chainIds, sha256 } from "../image-config.ts";
import { storedImage } from "./image-index.ts";
import { localOrigin, withUseTracking } from "../transfer/local-origin.ts";
import { parseNewTag, withTags } from "./naming.ts";
import { type TargetPlatform, parsePlatform } from "../platform.ts";
import { ProgressFeed } from "../transfer/progress-feed.ts";
import { fetchRelated, type MakeRoom, fetchImage } from "../transfer/fetch-image.ts";

export interface ImportOptions {
  /** For example "web:1". If empty, the image is untagged. */
  readonly reference: string;
  readonly config: ImageRunConfig;
  readonly message: string;
  /** For example "linux/arm64". Defaults to this node's platform. */
  readonly platform?: string | undefined;
  readonly entriesMax?: number;
}

/** Limit on concurrent loads and imports, because each one can fill the disk. Further ones are rejected. */
const LOADS_MAX = 8;
const MESSAGE_LENGTH_MAX = 65_536;

export interface IngestRequest {
  readonly chosen: ChosenImage;
  readonly beside: readonly Descriptor[];
  readonly origins: readonly Origin[];
  /** Tags in familiar form. `from` says whether a registry or a local user assigned them. */
  readonly tags: readonly string[];
  readonly from: "registry" | "here";
  readonly tagStacks?: TagStacks | undefined;
  readonly mark?: CleanupMark | undefined;
  /** The repositories in which the image has this digest, such as "docker.io/library/nginx". */
  readonly repositories: readonly string[];
  /** See PullRequest. */
  readonly isReplica?: boolean;
  readonly isNamed?: boolean;
  readonly feed: ProgressFeed;
  /** The origins may lack the layers that are already unpacked here. */
  readonly lacksBase?: boolean;
  /** Syncs only its blobs, because a sync of the file system would make every build wait for others' writes. */
  readonly isBuilt?: boolean;
}

export interface IngestResult {
  readonly id: string;
  /** The tags that moved from other images. */
  readonly renamed: readonly { readonly tag: string; readonly id: string }[];
}

export class ImageIngester {
  readonly #storage: ImageStorage;
  readonly #hostPlatform: TargetPlatform;
  readonly #makeRoom: MakeRoom;
  #loads = 0;

  constructor(options: {
    readonly storage: ImageStorage;
    readonly hostPlatform: TargetPlatform;
    readonly makeRoom: MakeRoom;
  }) {
    this.#storage = options.storage;
    this.#hostPlatform = options.hostPlatform;
    this.#makeRoom = options.makeRoom;
  }

  async *load(stream: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncGenerator<ImageProgress> {
    yield* this.#withFile(signal, (file) => this.#load(stream, file, signal));
  }

  async *importTar(
    options: ImportOptions,
    stream: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncGenerator<ImageProgress> {
    yield* this.#withFile(signal, (file) => this.#import(options, { stream, file }, signal));
  }

  /** Fetches an image and adds it to the index. */
  async arrive(arrival: IngestRequest, signal: AbortSignal): Promise<IngestResult> {
    const storage = this.#storage;
    const { chosen, tags } = arrival;
    const documents = chosen.documents.map(({ descriptor }) => descriptor);
    const isLocal = arrival.from === "here";
    const used = new Set<Origin>();
    const root: ImageRoot = {
      manifests: documents,
      config: chosen.config,
      layers: chosen.layers,
      beside: arrival.beside,
      repositories: arrival.repositories,
      isInRegistry: false,
      ...(isLocal || tags.length > 0 || arrival.isNamed === true ? {} : { isByDigest: true }),
    };
    const all = [...documents, chosen.config, ...chosen.layers, ...arrival.beside].map(({ digest }) => digest);
    try {
      const arrived = await storage.pinned(async (pins) => {
        pins.content(all);
        const origins = arrival.origins.map((origin) => withUseTracking(origin, () => used.add(origin)));
        const taking = {
          chosen,
          origins,
          isAll: (isLocal && arrival.lacksBase !== true) || arrival.isReplica === true,
          feed: arrival.feed,
          makeRoom: this.#makeRoom,
        };
        const { configBytes, document } = await fetchImage(storage, taking, pins.layers, signal);
        await fetchRelated(storage, { blobs: arrival.beside, origins }, signal);
        // The user may not have another copy, so it must survive a power failure. A registry's image can be pulled
        // again.
        if (isLocal || arrival.isReplica === true) {
          if (arrival.isBuilt !== true || !canUnpackAgain(storage, chosen, chainIds(document.diffIds)))
            await storage.settle(signal);
          await storage.content.sync(all);
        }
        signal.throwIfAborted();
        const now = storage.clock.now();
        const isInRegistry = [...used].some(({ repository }) => repository !== undefined);
        const metadata = { roots: [{ ...root, isInRegistry }], pulledTags: [], cameAtMs: now, lastUsedAtMs: now };
        const image = storedImage(configBytes, [], metadata);
        let renamed: IngestResult["renamed"] = [];
        await storage.change((images) => {
          renamed = [...images.values()]
            .filter((other) => other.id !== image.id)
            .flatMap((other) => other.tags.filter((tag) => tags.includes(tag)).map((tag) => ({ tag, id: other.id })));
          return withTags(images, image, tags, { ...arrival, atMs: storage.tagClock.now(tags) });
        });
        return { id: image.id, renamed };
      });
      storage.settleSoon();
      return arrived;
    } catch (error) {
      // Remove invalid data. An interrupted download is left in place to be resumed.
      if (isLocal || isSwarmError(error, "InvalidArgument")) {
        await storage.content.remove(all, (digest) => storage.isContent(digest));
      }
      throw wrapDiskFullError(error, storage.dir);
    }
  }

  /** Common handling for archives: a temporary file and its removal, disk-full errors and the concurrency limit. */
  async *#withFile(
    signal: AbortSignal,
    take: (file: string) => AsyncGenerator<ImageProgress>,
  ): AsyncGenerator<ImageProgress> {
    if (this.#loads >= LOADS_MAX) {
      throw exhausted(`${LOADS_MAX} image loads are already in progress: try again later`);
    }
    this.#loads++;
    const file = this.#storage.temporary();
    try {
      signal.throwIfAborted();
      yield* take(file);
    } catch (error) {
      throw wrapDiskFullError(error, this.#storage.dir);
    } finally {
      this.#loads--;
      await removeTree(file);
    }
  }

  async *#load(stream: AsyncIterable<Uint8Array>, file: string, signal: AbortSignal): AsyncGenerator<ImageProgress> {
    const content = new ArchiveContent(await Archive.receive(stream, file, signal));
    const images = await archiveImages(content, this.#hostPlatform);
    if (images.length === 0) throw invalid("the image archive contains no images");
    for (const image of images) {
      const { id, renamed } = await this.#keep(image, content, signal);
      for (const other of renamed) {
        yield line(
          `The image ${other.tag} already exists, renaming the old one with ID ${other.id} to empty string`,
          "",
        );
      }
      for (const tag of image.tags) yield line(`Loaded image: ${tag}`, id);
      if (image.tags.length === 0) yield line(`Loaded image ID: ${id}`, id);
    }
  }

  #keep(image: ArchiveImage, content: ArchiveContent, signal: AbortSignal): Promise<IngestResult> {
    const arrival = { ...image, origins: [content], from: "here", repositories: [], feed: new ProgressFeed() } as const;
    return this.arrive({ ...arrival, tagStacks: sharedWithAll(image.tags) }, signal);
  }

  async *#import(
    options: ImportOptions,
    input: { readonly stream: AsyncIterable<Uint8Array>; readonly file: string },
    signal: AbortSignal,
  ): AsyncGenerator<ImageProgress> {
    const { clock, layers } = this.#storage;
    const tags = options.reference === "" ? [] : [parseNewTag(options.reference)];
    if (options.message.length > MESSAGE_LENGTH_MAX) {
      throw invalid(`the message is longer than ${MESSAGE_LENGTH_MAX} characters`);
    }
    const { platform = "" } = options;
    const { architecture, os, variant } = platform === "" ? this.#hostPlatform : parsePlatform(platform);
    if (os !== "linux") throw invalid(`invalid platform "${platform}": only linux images are supported`);
    const { file } = input;
    const hash = createHash("sha256");
    const length = await spool(input.stream, { path: file, onBytes: (bytes) => void hash.update(bytes) }, signal);
    const digest = `sha256:${hash.digest("hex")}`;
    const id = await this.#storage.pinned(async (pins) => {
      let diffId = "";
      const whenKnown = (found: string): void => {
        diffId = found;
        pins.layers([found]);
      };
      await layers.add({ file, offset: 0, length, entriesMax: options.entriesMax }, whenKnown, signal);
      const created = new Date(clock.now()).toISOString();
      const document = {
        architecture,
        variant: variant || undefined,
        os,
        created,
        config: options.config,
        rootfs: { type: "layers", diff_ids: [diffId] },
        history: [{ created, comment: options.message === "" ? "Imported from -" : options.message }],
      };
      const configBytes = Buffer.from(JSON.stringify(document));
      const kind = digest === diffId ? "" : ".gzip";
      const layer = { mediaType: `application/vnd.docker.image.rootfs.diff.tar${kind}`, digest, sizeBytes: length };
      const chosen = synthesizeManifest({ digest: sha256(configBytes), sizeBytes: configBytes.length }, [layer]);
      const origin = localOrigin((wanted) => (wanted === digest ? createReadStream(file) : [configBytes]));
      const feed = new ProgressFeed();
      const arrival = { chosen, beside: [], origins: [origin], tags, from: "here", repositories: [], feed } as const;
      return (await this.arrive({ ...arrival, tagStacks: sharedWithAll(tags) }, signal)).id;
    });
    yield line(id, id);
  }
}

/** Only admins can load or import, and every deployer may use the result. */
function sharedWithAll(tags: readonly string[]): TagStacks {
  return Object.fromEntries(tags.map((tag) => [tag, [EVERY_STACK]]));
}

function line(status: string, imageId: string): ImageProgress {
  return ImageProgress.create({ status, imageId });
}

/** Whether each layer that a power failure would lose has its blob, from which the next start unpacks it. */
function canUnpackAgain({ content, layers }: ImageStorage, chosen: ChosenImage, chain: readonly string[]): boolean {
  const { unsynced } = layers;
  return chosen.layers.every(({ digest }, index) => content.has(digest) || !unsynced.includes(chain[index] ?? ""));
}
