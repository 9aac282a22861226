// A node's unpacked layers. Each is unpacked once to `layers/<chain id>` and shared read-only by containers. A layer
// is created under a temporary name and then renamed, so it is never partial. It carries the kernel's boot ID until the
// disk is synced, so that the next start can discard it after a power failure.

import { chmod, mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type LayerUnpacker, type StorageDriver, removeStored } from "../../../native/index.ts";
import { assert } from "../../../proto/base/assert.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { errorText, SwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { ArchivePart } from "../archive/archive.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import { digestHex, isSha256 } from "../image-config.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";

/** A layer's tar within a file, optionally compressed. */
export interface LayerSource extends ArchivePart {
  readonly file: string;
  readonly entriesMax?: number | undefined;
}

interface LayerMetadata {
  readonly diffId: string;
  /** The total size of the layer's files. */
  readonly sizeBytes: number;
  /** The boot ID at creation. Absent once the layer is synced. */
  readonly boot?: string;
}

const TEMPORARY = ".tmp-";
/**
 * Decompression limit: the larger of a fixed size and a multiple of the input. Only images of empty disks come close.
 */
const UNPACK_LIMIT = { always: 4 * 1024 ** 3, ratio: 250 };
const BOOT_ID = "/proc/sys/kernel/random/boot_id";

export class LayerStore {
  readonly #dir: string;
  readonly #unpacker: LayerUnpacker;
  readonly #storage: StorageDriver;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #lock = new KeyedLock();
  readonly #layers = new Map<string, LayerMetadata>();
  /** The number of loads in progress that depend on each layer, by chain ID. */
  readonly #pins = new Map<string, number>();
  #boot = "";

  constructor(options: {
    /** `<state>/images/layers` */
    readonly dir: string;
    readonly unpacker: LayerUnpacker;
    readonly storage: StorageDriver;
    readonly random: Random;
    readonly logger: Logger;
  }) {
    this.#dir = options.dir;
    this.#unpacker = options.unpacker;
    this.#storage = options.storage;
    this.#random = options.random;
    this.#logger = options.logger;
  }

  /** Loads the layers on disk and removes incomplete ones left by a crash. */
  async open(): Promise<void> {
    this.#boot = (await readFile(BOOT_ID, "utf8")).trim();
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    for (const name of await readdir(this.#dir)) {
      const chainId = `sha256:${name}`;
      const metadata = isSha256(chainId) ? await this.#readMetadata(name) : undefined;
      if (metadata !== undefined) this.#layers.set(chainId, metadata);
      else await removeStored(this.#storage, join(this.#dir, name));
    }
  }

  /** btrfs reclaims a deleted subvolume in the background, so the free space does not show a removal at once. */
  get freesSpaceLater(): boolean {
    return this.#storage.name === "btrfs";
  }

  has(chainId: string): boolean {
    return this.#layers.has(chainId);
  }

  sizeBytes(chainId: string): number {
    return this.#layers.get(chainId)?.sizeBytes ?? 0;
  }

  /** Returns the directories that make up an image, topmost first. `chainIds` is ordered lowest first. */
  dirs(chainIds: readonly string[]): readonly string[] {
    const needed = this.#storage.trees === undefined ? chainIds : chainIds.slice(-1);
    return needed.map((chainId) => this.dir(chainId)).reverse();
  }

  dir(chainId: string): string {
    return join(this.#dir, digestHex(chainId), this.#rootName);
  }

  /** Complete trees have another name, so that a daemon that knows only overlay2 cannot stack them. */
  get #rootName(): string {
    return this.#storage.trees === undefined ? "fs" : "tree";
  }

  /** Protects these layers, present or future, from collect() until the returned function is called. */
  pin(chainIds: readonly string[]): () => void {
    for (const chainId of chainIds) this.#pins.set(chainId, (this.#pins.get(chainId) ?? 0) + 1);
    return () => {
      for (const chainId of chainIds) {
        const left = (this.#pins.get(chainId) ?? 0) - 1;
        if (left > 0) this.#pins.set(chainId, left);
        else this.#pins.delete(chainId);
      }
    };
  }

  /** The layers that still need settle(). */
  get unsynced(): readonly string[] {
    return [...this.#layers].filter(([, { boot }]) => boot !== undefined).map(([chainId]) => chainId);
  }

  /** Marks layers as durable. Call it after a file system sync, with layers that existed before the sync. */
  async settle(chainIds: readonly string[]): Promise<void> {
    for (const chainId of chainIds) {
      await this.#lock.run(chainId, async () => {
        const found = this.#layers.get(chainId);
        if (found?.boot === undefined) return;
        const metadata = { diffId: found.diffId, sizeBytes: found.sizeBytes };
        const path = join(this.#dir, digestHex(chainId), "layer.json");
        await writeAtomic(path, JSON.stringify(metadata), { sync: true, temporary: `${path}.new` });
        this.#layers.set(chainId, metadata);
      });
    }
  }

  /** Unpacks a pinned layer, unless it exists or another load has just unpacked it. */
  ensure(
    layer: {
      readonly chainId: string;
      readonly diffId: string;
      readonly source: LayerSource;
      /** The chain IDs of the layers below, lowest first. They must exist. */
      readonly below: readonly string[];
    },
    signal: AbortSignal,
  ): Promise<void> {
    assert(this.#pins.has(layer.chainId), "a layer is pinned before it is unpacked");
    return this.#lock.run(layer.chainId, async () => {
      signal.throwIfAborted();
      if (this.#layers.has(layer.chainId)) return;
      const below = this.dirs(layer.below);
      const target = { name: digestHex(layer.chainId), diffId: layer.diffId, below };
      const made = await this.#unpack(layer.source, target, signal);
      await this.#keep(layer.chainId, made);
    });
  }

  /**
   * Unpacks an image's lowest layer, whose diff ID (and so its chain ID) is not known yet. `whenKnown` receives the ID
   * and must pin it before the layer is stored.
   */
  async add(source: LayerSource, whenKnown: (diffId: string) => void, signal: AbortSignal): Promise<void> {
    const made = await this.#unpack(source, { name: "new", diffId: undefined, below: [] }, signal);
    const chainId = made.metadata.diffId;
    whenKnown(chainId);
    await this.#lock.run(chainId, async () => {
      if (this.#layers.has(chainId)) await removeStored(this.#storage, made.dir);
      else await this.#keep(chainId, made);
    });
  }

  /** Packs a stored layer into a tar, which may differ from the original. Returns its diff ID. */
  async pack(
    { chainId, parentId }: { readonly chainId: string; readonly parentId: string | undefined },
    file: string,
    signal: AbortSignal,
  ): Promise<string> {
    const parent = this.#storage.trees === undefined || parentId === undefined ? undefined : this.dir(parentId);
    return (await this.#unpacker.pack({ dir: this.dir(chainId), parent, file }, signal)).diffId;
  }

  /** Removes the layers that are neither pinned nor referenced. Returns their chain IDs. */
  async collect(isReferenced: (chainId: string) => boolean): Promise<readonly string[]> {
    const removed: string[] = [];
    for (const chainId of [...this.#layers.keys()]) {
      const trash = await this.#lock.run(chainId, async () => {
        const metadata = this.#layers.get(chainId);
        if (metadata === undefined || this.#pins.has(chainId) || isReferenced(chainId)) return undefined;
        // Forget it before the first wait: a load that pins it from now on must unpack it again.
        this.#layers.delete(chainId);
        const [dir, name] = [join(this.#dir, digestHex(chainId)), this.#temporary(digestHex(chainId))];
        const isRenamed = await invalidate(dir, name).catch((error: unknown) => {
          this.#layers.set(chainId, metadata);
          throw error;
        });
        if (!isRenamed) await removeStored(this.#storage, dir);
        return name;
      });
      if (trash === undefined) continue;
      removed.push(chainId);
      await removeStored(this.#storage, trash);
    }
    return removed;
  }

  async #unpack(
    source: LayerSource,
    target: { readonly name: string; readonly diffId: string | undefined; readonly below: readonly string[] },
    signal: AbortSignal,
  ): Promise<{ readonly dir: string; readonly metadata: LayerMetadata }> {
    const dir = this.#temporary(target.name);
    try {
      await mkdir(dir, { mode: 0o700 });
      const root = join(dir, this.#rootName);
      const { below, diffId } = target;
      const { trees } = this.#storage;
      if (trees === undefined) await mkdir(root);
      else if (below[0] === undefined) await trees.create(root);
      else await trees.clone({ from: below[0], to: root, sharesFiles: true }, signal);
      // Independent of the umask: this is the mode of a container's root unless the image sets one.
      await chmod(root, 0o755);
      const plainBytesMax = Math.max(UNPACK_LIMIT.always, source.length * UNPACK_LIMIT.ratio);
      const request = { ...source, dir: root, below, diffId, plainBytesMax, isTree: trees !== undefined };
      const result = await this.#unpacker.unpack(request, signal);
      const metadata = { diffId: result.diffId, sizeBytes: result.fileBytes, boot: this.#boot };
      await writeFile(join(dir, "layer.json"), JSON.stringify(metadata), { mode: 0o600 });
      return { dir, metadata };
    } catch (error) {
      await this.#discard(dir);
      throw error;
    }
  }

  async #keep(chainId: string, made: { readonly dir: string; readonly metadata: LayerMetadata }): Promise<void> {
    try {
      await rename(made.dir, join(this.#dir, digestHex(chainId)));
    } catch (error) {
      await this.#discard(made.dir);
      throw error;
    }
    this.#layers.set(chainId, made.metadata);
  }

  /** Cleans up after an error. If that fails too, the next start does it. */
  async #discard(dir: string): Promise<void> {
    await removeStored(this.#storage, dir).catch((error: unknown) =>
      this.#logger.warn("failed to remove an incomplete layer", { folder: dir, error: errorText(error) }),
    );
  }

  async #readMetadata(name: string): Promise<LayerMetadata | undefined> {
    try {
      const { diffId, sizeBytes, boot } =
        (await readJsonFile<Partial<LayerMetadata>>(join(this.#dir, name, "layer.json"))) ?? {};
      if (typeof diffId !== "string" || typeof sizeBytes !== "number")
        throw new SwarmError("Internal", "its metadata is incomplete");
      if (boot === undefined) return { diffId, sizeBytes };
      if (boot !== this.#boot) throw new SwarmError("Internal", "it was not synced to disk before the node rebooted");
      return { diffId, sizeBytes, boot };
    } catch (error) {
      this.#logger.warn("removing an unreliable layer", { layer: name, error: errorText(error) });
      return undefined;
    }
  }

  #temporary(name: string): string {
    return join(this.#dir, `${name}${TEMPORARY}${Buffer.from(this.#random.bytes(8)).toString("hex")}`);
  }
}

/**
 * Makes a layer count as incomplete after a crash: renames it to `trash`, or removes its layer.json if there is no space
 * for the longer name. Returns whether it was renamed.
 */
async function invalidate(dir: string, trash: string): Promise<boolean> {
  try {
    await rename(dir, trash);
    return true;
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    await rm(join(dir, "layer.json"), { force: true });
    return false;
  }
}
