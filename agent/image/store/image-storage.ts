// Ties together the storage of a node's images: the index, the unpacked layers and the original content. Data that an
// image references is retained, incoming data is pinned, and everything else is garbage collected.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { LayerUnpacker, OVERLAY, type StorageDriver } from "../../../native/index.ts";
import { abortable } from "../../../proto/base/abort.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { wrapDiskFullError } from "../../../proto/base/disk-full.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { ContentStore } from "./content-store.ts";
import type { Descriptor } from "../content.ts";
import { contentOf } from "./image-metadata.ts";
import { ImageIndex, type Images, type StoredImage } from "./image-index.ts";
import { LayerStore } from "./layer-store.ts";
import { unpackLostLayers } from "./lost-layers.ts";
import { TagClock } from "./tag-clock.ts";

/** How long an idle worker thread is retained. */
const WORKER_IDLE_MS = 5_000;
/** How long the data of an interrupted pull is retained for resuming. */
const LEFTOVERS_MS = 24 * 3_600_000;

export interface Pins {
  readonly content: (digests: Iterable<string>) => void;
  readonly layers: (chainIds: readonly string[]) => void;
}

export interface RetainedLayer {
  readonly chainId: string;
  readonly blob: Descriptor;
}

export interface ImageStorageOptions {
  /** Layers to retain although no image uses them. Must return the same array until they change. */
  readonly keptLayers?: () => readonly RetainedLayer[];
  /** `<state>/images` */
  readonly dir: string;
  /** Defaults to overlay2. */
  readonly storage?: StorageDriver | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Called when images or their content are added or removed. */
  readonly onChange?: () => void;
}

/** The referenced content, cached for one snapshot of the images and retained layers. */
interface References {
  readonly images: Images;
  readonly kept: readonly RetainedLayer[] | undefined;
  readonly blobs: ReadonlyMap<string, Descriptor>;
  readonly chainIds: ReadonlySet<string>;
}

export class ImageStorage {
  readonly dir: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly tagClock: TagClock;
  readonly content: ContentStore;
  readonly layers: LayerStore;
  readonly #index: ImageIndex;
  readonly #unpacker: LayerUnpacker;
  /** A separate thread, because it blocks on the disk. */
  readonly #syncer: LayerUnpacker;
  readonly #lock = new KeyedLock();
  /** Call this when images or their content are added or removed. Index changes call it automatically. */
  readonly onChange: () => void;
  readonly #ending = new AbortController();
  #settling: Promise<void> = Promise.resolve();
  #recovered: Promise<void> = Promise.resolve();
  /** Last-used times that have not been saved yet. */
  readonly #uses = new Map<string, number>();
  readonly #keptLayers: ImageStorageOptions["keptLayers"];
  #references: References | undefined;

  constructor(options: ImageStorageOptions) {
    const { dir, clock, random, logger, storage = OVERLAY } = options;
    this.dir = dir;
    this.clock = clock;
    this.tagClock = new TagClock(clock);
    this.random = random;
    this.logger = logger;
    this.#keptLayers = options.keptLayers;
    this.onChange = options.onChange ?? (() => undefined);
    this.#unpacker = new LayerUnpacker({ clock, idleMs: WORKER_IDLE_MS });
    this.#syncer = new LayerUnpacker({ clock, idleMs: WORKER_IDLE_MS });
    this.layers = new LayerStore({ dir: join(dir, "layers"), unpacker: this.#unpacker, storage, random, logger });
    this.content = new ContentStore({ dir: join(dir, "content") });
    this.#index = new ImageIndex({ dir, logger });
  }

  get images(): Images {
    return this.#index.images;
  }

  async open(): Promise<void> {
    await mkdir(this.dir, { recursive: true, mode: 0o700 });
    await this.layers.open();
    await this.content.open();
    await this.#index.open((image) => unpackLostLayers(this, image, this.#ending.signal));
    await this.sweep();
    await this.collect();
    this.#recoverSoon();
  }

  async close(): Promise<void> {
    await this.noteUses();
    this.#ending.abort();
    await this.#unpacker.close();
    // A running sync cannot be canceled. Wait until its result is recorded, or the next boot treats the synced data as
    // lost.
    await this.#settling;
    await this.#syncer.close();
  }

  /** Runs `action` exclusively for this key. */
  alone<T>(key: string, action: () => Promise<T>): Promise<T> {
    return this.#lock.run(`alone ${key}`, action);
  }

  /** Returns an unused path under tmp/. */
  temporary(): string {
    return join(this.dir, "tmp", Buffer.from(this.random.bytes(8)).toString("hex"));
  }

  /** Removes the data that only these already unlisted images used. Returns the removed layers. */
  async discard(images: readonly StoredImage[]): Promise<readonly string[]> {
    const content = images.flatMap(({ roots }) => roots.flatMap(contentOf)).map(({ digest }) => digest);
    await this.content.remove(new Set(content), (digest) => this.isContent(digest));
    return this.collect();
  }

  /** Records that a container is starting, running or exiting with this image. */
  used(imageId: string): void {
    if (this.images.has(imageId)) this.#uses.set(imageId, this.clock.now());
  }

  lastUsedAtMs({ id, lastUsedAtMs }: StoredImage): number {
    return Math.max(lastUsedAtMs, this.#uses.get(id) ?? 0);
  }

  /** Saves the images' last-used times. */
  async noteUses(): Promise<void> {
    if (this.#uses.size === 0) return;
    await this.#lock.run("index", async () => {
      const images = [...this.images.values()].map((image) => ({ ...image, lastUsedAtMs: this.lastUsedAtMs(image) }));
      this.#uses.clear();
      await this.#index.noteUses(new Map(images.map((image) => [image.id, image])));
    });
  }

  /** Updates the index. Changes are serialized. */
  async change(update: (images: Images) => Images): Promise<void> {
    try {
      await this.#lock.run("index", () => this.#index.replace(update(this.#index.images)));
    } catch (error) {
      throw wrapDiskFullError(error, this.dir);
    }
    this.onChange();
  }

  /** Runs `action`, which can pin data against garbage collection. Unreferenced data is collected afterwards. */
  async pinned<T>(action: (pins: Pins) => Promise<T>): Promise<T> {
    const unpins: (() => void)[] = [];
    try {
      return await action({
        content: (digests) => void unpins.push(this.content.pin(digests)),
        layers: (chainIds) => void unpins.push(this.layers.pin(chainIds)),
      });
    } finally {
      for (const unpin of unpins) unpin();
      await this.collect();
    }
  }

  /** Removes unreferenced content and layers. Returns the removed layers. */
  async collect(): Promise<readonly string[]> {
    await this.content.collect((digest) => this.isContent(digest));
    return this.layers.collect((chainId) => this.#referred().chainIds.has(chainId));
  }

  /** Removes the data of interrupted pulls that were never resumed. */
  async sweep(): Promise<void> {
    await this.content.sweep(this.clock.now() - LEFTOVERS_MS, (digest) => this.isContent(digest));
  }

  /** Whether an image or a retained layer references this digest. */
  isContent(digest: string): boolean {
    return this.#referred().blobs.has(digest);
  }

  /** Makes everything stored so far durable. */
  async settle(signal: AbortSignal): Promise<void> {
    const blobs = this.content.unsynced.filter((digest) => this.isContent(digest));
    const { unsynced: layers } = this.layers;
    if (blobs.length + layers.length === 0) return;
    await this.#syncer.sync(this.dir, signal);
    await this.layers.settle(layers);
    await this.content.settle(blobs);
  }

  /** Like settle(), but in the background. */
  settleSoon(): void {
    this.#inBackground((signal) => this.settle(signal));
  }

  /** Resolves when a previous daemon's unsynced content has been recovered, shortly after startup. */
  recovered(signal: AbortSignal): Promise<void> {
    return abortable(this.#recovered, signal);
  }

  #referred(): References {
    const [images, kept] = [this.images, this.#keptLayers?.()];
    if (this.#references?.images === images && this.#references.kept === kept) return this.#references;
    const [all, more] = [[...images.values()], kept ?? []];
    const blobs = [...all.flatMap(({ roots }) => roots.flatMap(contentOf)), ...more.map(({ blob }) => blob)];
    const chainIds = new Set([...all.flatMap(({ layers }) => layers), ...more.map(({ chainId }) => chainId)]);
    return (this.#references = { images, kept, chainIds, blobs: new Map(blobs.map((blob) => [blob.digest, blob])) });
  }

  #recoverSoon(): void {
    this.#inBackground(async (signal) => {
      const fetching = { clock: this.clock, random: this.random, origins: [], onBytes: () => undefined };
      await this.content.recover(this.#referred().blobs.values(), fetching, signal);
      this.onChange();
    });
    this.#recovered = this.#settling;
    this.settleSoon();
  }

  #inBackground(action: (signal: AbortSignal) => Promise<void>): void {
    const { signal } = this.#ending;
    this.#settling = this.#settling
      .then(() => action(signal))
      .catch((error: unknown) => {
        if (error instanceof AssertionError) throw error;
        // Until a sync succeeds, a power failure would lose these images and they would be pulled again.
        if (!signal.aborted) this.logger.warn("failed to sync images to disk", { error: errorText(error) });
      });
  }
}
