// The builder's view of the image store: layers that belong to no image yet, and images assembled from them. To outlive
// its build, a layer must be listed in the store's `keptLayers` option. Independent of Dockerfiles and cache keys.

import { decompress, gzip } from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { chooseImage } from "../choose-image.ts";
import type { Descriptor, Origin, OutgoingBlob } from "../content.ts";
import { TAR_LAYER_TYPE, asDockerLayer, layersOf } from "../derive.ts";
import { LAYERS_MAX, chainIds, sha256 } from "../image-config.ts";
import type { StoredImage } from "./image-index.ts";
import { digestOf } from "./image-metadata.ts";
import type { ImageStorage, RetainedLayer } from "./image-storage.ts";
import type { ImageIngester, IngestRequest } from "./ingest.ts";
import { LayerCheck } from "./layer-check.ts";
import { manifestFor, underIndex } from "./multi-platform.ts";
import { type Platform, configPlatform } from "../platform.ts";
import { type MakeRoom, fetchImage } from "../transfer/fetch-image.ts";
import { manifestOf } from "../transfer/pull.ts";
import { localOrigin } from "../transfer/local-origin.ts";
import { findImage, withTags } from "./naming.ts";
import { ProgressFeed } from "../transfer/progress-feed.ts";
import { type Sender, blobsByDiffId, originOf } from "../transfer/sendable.ts";

export interface Layer extends RetainedLayer {
  readonly diffId: string;
}

/** Lowest first. */
export type Layers = readonly Layer[];

export interface PinnedImage extends Pick<StoredImage, "id" | "configBytes" | "document"> {
  readonly layers: Layers;
  readonly platform: Platform;
  /** The index that lists the image, if there is one. */
  readonly index?: Descriptor | undefined;
}

export interface BuiltImage {
  readonly platform: Platform;
  readonly config: Uint8Array;
  readonly layers: Layers;
}

export interface ListedImage {
  readonly id: string;
  readonly digest: string;
  readonly isNew: boolean;
}

/** The tags of a built image, in familiar form. */
export type Naming = Pick<IngestRequest, "mark" | "tags" | "tagStacks"> & {
  /** Only computes the result. */
  readonly isDryRun?: boolean;
};

interface BuildStoreDeps {
  readonly makeRoom: MakeRoom;
  readonly storage: ImageStorage;
  readonly intake: ImageIngester;
}

export class BuildStore {
  readonly #store: BuildStoreDeps;
  readonly #check: LayerCheck;

  constructor(store: BuildStoreDeps) {
    this.#store = store;
    this.#check = new LayerCheck(store.storage.content);
  }

  async openPins(signal: AbortSignal): Promise<LayerPins> {
    await this.#store.storage.recovered(signal);
    return new LayerPins(this.#store, this.#check);
  }

  /** The size of the blob plus that of the unpacked layer. */
  sizeBytes({ blob, chainId }: RetainedLayer): number {
    const { content, layers } = this.#store.storage;
    const [packed, files] = [content.sizeBytes(blob.digest), layers.sizeBytes(chainId)];
    // If the files are larger than their uncompressed tar, the difference is holes.
    return packed + (blob.mediaType === TAR_LAYER_TYPE ? Math.min(packed, files) : files);
  }

  /** Returns the chain IDs of all layers that images use. */
  inImages(): ReadonlySet<string> {
    return new Set([...this.#store.storage.images.values()].flatMap(({ layers }) => layers));
  }

  /** Removes these formerly retained layers, unless something else references them. */
  release(layers: readonly RetainedLayer[]): Promise<void> {
    return discard(
      this.#store.storage,
      layers.map(({ blob }) => blob.digest),
    );
  }
}

/** Pins everything that one build has used or created until it is disposed of, even if the image is removed. */
export class LayerPins implements AsyncDisposable {
  readonly #store: BuildStoreDeps;
  readonly #storage: ImageStorage;
  readonly #unpins: (() => void)[] = [];
  readonly #digests = new Set<string>();
  readonly #bases: StoredImage[] = [];
  readonly #check: LayerCheck;
  #hasWritten = false;

  constructor(store: BuildStoreDeps, check: LayerCheck) {
    this.#check = check;
    this.#store = store;
    this.#storage = store.storage;
  }

  image(ref: string): PinnedImage | undefined {
    const image = findImage(this.#storage.images, ref)?.image;
    if (image === undefined) return undefined;
    const layers = layersOf(image, this.#storage).map((own, index) => {
      const diffId = image.document.diffIds[index] ?? "";
      // A pull skips layers that are already unpacked, so the blob may be stored in a different form.
      const plain = { mediaType: TAR_LAYER_TYPE, digest: diffId, sizeBytes: this.#storage.content.sizeBytes(diffId) };
      const blob = [own, plain].find((form) => this.has(form)) ?? blobsByDiffId(this.#storage).get(diffId) ?? own;
      return this.#pin({ blob, diffId, chainId: image.layers[index] ?? "" });
    });
    this.#bases.push(image);
    this.#storage.used(image.id);
    const [index, manifest] = image.roots[0]?.manifests ?? [];
    return {
      ...image,
      layers,
      platform: configPlatform(image.configBytes),
      index: manifest === undefined ? undefined : index,
    };
  }

  /**
   * Fetches a platform's image without adding it to the store's images, so that no name or digest ever resolves to it.
   * Returns undefined if `root` is unavailable or has no such image.
   */
  async borrow(
    from: { readonly root: Descriptor; readonly origins: readonly Origin[]; readonly feed: ProgressFeed },
    platform: Platform,
    signal: AbortSignal,
  ): Promise<PinnedImage | undefined> {
    const { feed, origins, root } = from;
    const storage = this.#storage;
    const chosen = await chooseImage(
      root,
      { ...platform, isExact: false },
      { get: (descriptor) => manifestOf(storage, { descriptor, origins }, signal) },
    );
    if (chosen === undefined) return undefined;
    const content = [...chosen.documents.map(({ descriptor }) => descriptor), chosen.config, ...chosen.layers];
    this.#pinContent(content.map(({ digest }) => digest));
    this.#hasWritten = true;
    const { configBytes, document } = await fetchImage(
      storage,
      { chosen, origins, feed, isAll: true, makeRoom: this.#store.makeRoom },
      (chain) => void this.#unpins.push(storage.layers.pin(chain)),
      signal,
    );
    const chain = chainIds(document.diffIds);
    const layers = chosen.layers.map((blob, at) => ({
      blob: asDockerLayer(blob),
      diffId: document.diffIds[at] ?? "",
      chainId: chain[at] ?? "",
    }));
    return { id: chosen.config.digest, configBytes, document, layers, platform: configPlatform(configBytes) };
  }

  /** Pins the layers of an earlier build. Returns false if one is gone. */
  retain(layers: Layers): boolean {
    return layers.every((layer) => this.#storage.layers.has(this.#pin(layer).chainId));
  }

  has(blob: Descriptor): boolean {
    return this.#storage.content.has(blob.digest);
  }

  /** Topmost first. */
  dirs(layers: Layers): readonly string[] {
    return this.#storage.layers.dirs(layers.map(({ chainId }) => chainId));
  }

  async add(below: Layers, tar: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<Layer> {
    this.#hasWritten = true;
    const blob = { mediaType: TAR_LAYER_TYPE, ...(await this.#storage.content.keep(tar, signal)) };
    return this.stack(below, { blob, diffId: blob.digest, origins: [] }, signal);
  }

  /** Adds a layer on top of `below`, fetching and unpacking it if needed. */
  async stack(
    below: Layers,
    { blob, diffId, origins }: Omit<Layer, "chainId"> & { readonly origins: readonly Origin[] },
    signal: AbortSignal,
  ): Promise<Layer> {
    const { content, layers } = this.#storage;
    const chain = below.map(({ chainId }) => chainId);
    const layer = this.#pin({ blob, diffId, chainId: chainIds([...chain.slice(-1), diffId]).at(-1) ?? "" });
    if (below.length >= LAYERS_MAX)
      throw invalid(
        `max depth exceeded: an image can have at most ${LAYERS_MAX} layers; combine steps, or copy from this stage into a new one`,
      );
    this.#hasWritten ||= !this.has(blob) || !layers.has(layer.chainId);
    await this.#fetch(blob, origins, signal);
    const source = { file: content.path(blob.digest), offset: 0, length: blob.sizeBytes };
    await layers.ensure({ ...layer, source, below: chain }, signal);
    return layer;
  }

  /**
   * Fetches base image blobs that were dropped to free space. Returns false if this node cannot serve them all to other
   * nodes.
   */
  async complete(layers: Layers, registryOf: Sender["registryOf"], signal: AbortSignal): Promise<boolean> {
    for (const { blob, chainId } of layers.filter((layer) => !this.has(layer.blob))) {
      const roots = this.#bases.flatMap((base) => (base.layers.includes(chainId) ? base.roots : []));
      try {
        await this.#fetch(
          blob,
          roots.flatMap((root) => originOf({ storage: this.#storage, registryOf }, root) ?? []),
          signal,
        );
      } catch (error) {
        if (signal.aborted || !isSwarmError(error)) throw error;
        return false;
      }
    }
    return true;
  }

  /** Throws unless each layer's blob is stored and has the layer's content. */
  async check(layers: Layers, signal: AbortSignal): Promise<void> {
    for (const layer of layers) await this.#check.check(layer, signal);
  }

  /** Adds an image to the store. */
  async list({ config, layers }: BuiltImage, naming: Naming, signal: AbortSignal): Promise<ListedImage> {
    const id = sha256(config);
    const known = this.#storage.images.get(id);
    const isNamed = (tag: string): boolean =>
      known?.tags.includes(tag) === true &&
      !known.pulledTags.includes(tag) &&
      (naming.tagStacks === undefined || equalValues(naming.tagStacks[tag], known.tagStacks?.[tag]));
    const isRecorded = Object.keys(naming.tagStacks ?? {}).every((key) => known?.tagStacks?.[key] !== undefined);
    if (known !== undefined && isRecorded && naming.tags.every(isNamed)) {
      const renewed = { ...naming, atMs: this.#storage.tagClock.now(naming.tags) };
      // A deployer may have assigned the tags on another manager in the meantime. A mark is renewed or removed.
      const nowMs = this.#storage.clock.now();
      const age = naming.mark && { cameAtMs: nowMs, lastUsedAtMs: nowMs };
      if ((naming.tagStacks ?? known.mark) !== undefined && naming.isDryRun !== true)
        await this.#storage.change((images) =>
          withTags(images, { ...(images.get(id) ?? known), ...age }, naming.tags, renewed),
        );
      return { id, digest: digestOf(known), isNew: false };
    }
    const chosen = manifestFor({ config, layers: layers.map(({ blob }) => blob) });
    return this.#arrive({ chosen, ...naming, beside: [], origins: [localOrigin(() => [config])] }, signal);
  }

  /**
   * Adds a multi-platform image, whose tags refer to `own` on this node. The layers are compressed now, because a push
   * must not change the manifests that the index lists.
   */
  async listIndex(
    { images, own }: { readonly images: readonly BuiltImage[]; readonly own: BuiltImage },
    naming: Naming,
    signal: AbortSignal,
  ): Promise<ListedImage> {
    const blobs = new Map<string, Descriptor>();
    for (const layer of images.flatMap(({ layers }) => layers))
      if (!blobs.has(layer.diffId)) blobs.set(layer.diffId, (await this.compressed(layer, signal)).descriptor);
    const packed = images.map((image) => ({
      ...image,
      layers: image.layers.map(({ diffId }) => defined(blobs.get(diffId), "a compressed layer")),
    }));
    return this.#arrive(
      { ...underIndex(packed, defined(packed[images.indexOf(own)], "own image")), ...naming },
      signal,
    );
  }

  /** Returns the layer in a form that registries accept. */
  async compressed(layer: Layer, signal: AbortSignal): Promise<OutgoingBlob> {
    const { content } = this.#storage;
    const read = ({ digest }: Descriptor): AsyncIterable<Uint8Array> => content.read(digest, { from: 0 }, signal);
    const bytes = layer.blob.mediaType.endsWith("gzip")
      ? layer.blob
      : await content.keep(gzip(decompress(read(layer.blob))), signal);
    const { blob } = this.#pin({ ...layer, blob: { ...bytes, mediaType: `${TAR_LAYER_TYPE}.gzip` } });
    this.#hasWritten = true;
    return { descriptor: blob, repositories: [], read: () => read(blob) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const unpin of this.#unpins) unpin();
    if (!this.#hasWritten && this.#bases.every(({ id }) => this.#storage.images.has(id))) return;
    await discard(this.#storage, this.#digests);
    this.#storage.settleSoon();
  }

  async #arrive(
    image: Pick<IngestRequest, "beside" | "chosen" | "origins"> & Naming,
    signal: AbortSignal,
  ): Promise<ListedImage> {
    const { config, documents } = image.chosen;
    const isNew = !this.#storage.images.has(config.digest);
    const arrival = { ...image, repositories: [], feed: new ProgressFeed(), lacksBase: true, isBuilt: true };
    if (image.isDryRun !== true) await this.#store.intake.arrive({ ...arrival, from: "here" }, signal);
    return { id: config.digest, digest: defined(documents[0], "a manifest").descriptor.digest, isNew };
  }

  #fetch(blob: Descriptor, origins: readonly Origin[], signal: AbortSignal): Promise<void> {
    const { clock, content, random } = this.#storage;
    return content.ensure(blob, { clock, random, origins, onBytes: () => undefined }, signal);
  }

  #pin(layer: Layer): Layer {
    this.#unpins.push(this.#storage.layers.pin([layer.chainId]));
    this.#pinContent([layer.blob.digest]);
    return layer;
  }

  #pinContent(digests: readonly string[]): void {
    this.#unpins.push(this.#storage.content.pin(digests));
    for (const digest of digests) this.#digests.add(digest);
  }
}

async function discard(storage: ImageStorage, digests: Iterable<string>): Promise<void> {
  await storage.content.remove(digests, (digest) => storage.isContent(digest));
  await storage.collect();
}
