// Where the parts of a node's images lie, and what keeps them together: the index of images, their unpacked layers, and their content as
// it came. What an image refers to stays, what is on its way in is pinned, and the rest is swept.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { LayerUnpacker } from "../../native/index.ts";
import { abortable } from "../../proto/base/abort.ts";
import { AssertionError } from "../../proto/base/assert.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { diskError } from "../../proto/base/disk-full.ts";
import { errorText } from "../../proto/base/errors.ts";
import { KeyedLock } from "../../proto/base/keyed-lock.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { Random } from "../../proto/base/random.ts";
import { ContentStore } from "./content-store.ts";
import type { Descriptor } from "./content.ts";
import { contentOf } from "./image-facts.ts";
import { ImageIndex, type Images, type StoredImage } from "./image-index.ts";
import { LayerStore } from "./layer-store.ts";

/** How long a thread stays with nothing to do. */
const WORKER_IDLE_MS = 5_000;
/** How long what is left of a broken pull waits for the next one. */
const LEFTOVERS_MS = 24 * 3_600_000;

export interface Pins {
  readonly content: (digests: Iterable<string>) => void;
  readonly layers: (chainIds: readonly string[]) => void;
}

export interface KeptLayer {
  readonly chainId: string;
  readonly blob: Descriptor;
}

export interface ImagePartsOptions {
  /** Layers that stay although no image has them; the same list for as long as they are the same. */
  readonly keptLayers?: () => readonly KeptLayer[];
  /** `<state>/images` */
  readonly dir: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Images came or went, or parts of them did. */
  readonly onChange?: () => void;
}

/** What is referred to, by the images and kept layers as they were. */
interface References {
  readonly images: Images;
  readonly kept: readonly KeptLayer[] | undefined;
  readonly blobs: ReadonlyMap<string, Descriptor>;
  readonly chainIds: ReadonlySet<string>;
}

export class ImageParts {
  readonly dir: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly content: ContentStore;
  readonly layers: LayerStore;
  readonly #index: ImageIndex;
  readonly #unpacker: LayerUnpacker;
  /** A thread of its own: it waits for the disk. */
  readonly #syncer: LayerUnpacker;
  readonly #lock = new KeyedLock();
  /** To be called when images or parts of them came or went; changes of the index call it. */
  readonly onChange: () => void;
  readonly #ending = new AbortController();
  #settling: Promise<void> = Promise.resolve();
  #recovered: Promise<void> = Promise.resolve();
  /** Since they were written down. */
  readonly #uses = new Map<string, number>();
  readonly #keptLayers: ImagePartsOptions["keptLayers"];
  #references: References | undefined;

  constructor(options: ImagePartsOptions) {
    const { dir, clock, random, logger } = options;
    this.dir = dir;
    this.clock = clock;
    this.random = random;
    this.logger = logger;
    this.#keptLayers = options.keptLayers;
    this.onChange = options.onChange ?? (() => undefined);
    this.#unpacker = new LayerUnpacker({ clock, idleMs: WORKER_IDLE_MS });
    this.#syncer = new LayerUnpacker({ clock, idleMs: WORKER_IDLE_MS });
    this.layers = new LayerStore({ dir: join(dir, "layers"), unpacker: this.#unpacker, random, logger });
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
    await this.#index.open((chainId) => this.layers.has(chainId));
    await this.sweep();
    await this.collect();
    this.#recoverSoon();
  }

  async close(): Promise<void> {
    await this.noteUses();
    this.#ending.abort();
    await this.#unpacker.close();
    // A sync that has begun cannot be broken off. What it made last is written down, or the next start of the machine takes it for lost.
    await this.#settling;
    await this.#syncer.close();
  }

  /** Runs `action` when no other of this key does. */
  alone<T>(key: string, action: () => Promise<T>): Promise<T> {
    return this.#lock.run(`alone ${key}`, action);
  }

  /** A path below tmp/ that nobody has. */
  temporary(): string {
    return join(this.dir, "tmp", Buffer.from(this.random.bytes(8)).toString("hex"));
  }

  /** Removes what only these images had, which are no longer listed. Answers the layers. */
  async discard(images: readonly StoredImage[]): Promise<readonly string[]> {
    const content = images.flatMap(({ roots }) => roots.flatMap(contentOf)).map(({ digest }) => digest);
    await this.content.remove(new Set(content), (digest) => this.isContent(digest));
    return this.collect();
  }

  /** A container begins, runs or ends with it. */
  used(imageId: string): void {
    if (this.images.has(imageId)) this.#uses.set(imageId, this.clock.now());
  }

  lastUsedAtMs({ id, lastUsedAtMs }: StoredImage): number {
    return Math.max(lastUsedAtMs, this.#uses.get(id) ?? 0);
  }

  /** Writes down when images were used last. */
  async noteUses(): Promise<void> {
    if (this.#uses.size === 0) return;
    await this.#lock.run("index", async () => {
      const images = [...this.images.values()].map((image) => ({ ...image, lastUsedAtMs: this.lastUsedAtMs(image) }));
      this.#uses.clear();
      await this.#index.noteUses(new Map(images.map((image) => [image.id, image])));
    });
  }

  /** Changes the index, one change at a time. */
  async change(update: (images: Images) => Images): Promise<void> {
    try {
      await this.#lock.run("index", () => this.#index.replace(update(this.#index.images)));
    } catch (error) {
      throw diskError(error, this.dir);
    }
    this.onChange();
  }

  /** Runs `action`, which keeps from the sweep what it pins; what nobody refers to afterwards goes. */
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

  /** Removes what no image refers to. Answers the layers. */
  async collect(): Promise<readonly string[]> {
    await this.content.collect((digest) => this.isContent(digest));
    return this.layers.collect((chainId) => this.#referred().chainIds.has(chainId));
  }

  /** Removes what nobody went on with of pulls that broke off. */
  async sweep(): Promise<void> {
    await this.content.sweep(this.clock.now() - LEFTOVERS_MS, (digest) => this.isContent(digest));
  }

  /** Whether an image came with this, or it is kept. */
  isContent(digest: string): boolean {
    return this.#referred().blobs.has(digest);
  }

  /** Makes all that is there outlast a power cut. */
  async settle(signal: AbortSignal): Promise<void> {
    const blobs = this.content.unsynced.filter((digest) => this.isContent(digest));
    const { unsynced: layers } = this.layers;
    if (blobs.length + layers.length === 0) return;
    await this.#syncer.sync(this.dir, signal);
    await this.layers.settle(layers);
    await this.content.settle(blobs);
  }

  /** The same, without making anybody wait. */
  settleSoon(): void {
    this.#inBackground((signal) => this.settle(signal));
  }

  /** Settles when what an earlier daemon left is known again, which takes a moment after the start. */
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
        // Until it succeeds, a power cut would cost these images, which would be pulled again.
        if (!signal.aborted) this.logger.warn("images are not on the disk yet", { error: errorText(error) });
      });
  }
}
