// The image store as builds use it: layers that no image has yet, and images made of them. Who keeps such a layer beyond its build says so
// through `keptLayers` of the store's options. Knows nothing of Dockerfiles or cache keys.

import { decompress, gzip } from "../../native/index.ts";
import { SwarmError, isSwarmError } from "../../proto/base/errors.ts";
import { made } from "./archive-images.ts";
import type { Descriptor, Origin, OutgoingBlob } from "./content.ts";
import { PLAIN, layersOf } from "./derive.ts";
import { LAYERS_MAX, chainIds, sha256 } from "./image-config.ts";
import type { StoredImage } from "./image-index.ts";
import type { ImageParts, KeptLayer } from "./image-parts.ts";
import type { ImageIntake } from "./intake.ts";
import { localOrigin } from "./local-origin.ts";
import { findImage } from "./naming.ts";
import { ProgressFeed } from "./progress-feed.ts";
import { type Sender, blobsByDiffId, originOf } from "./sendable.ts";

export interface Layer extends KeptLayer {
  readonly diffId: string;
}

/** Lowest first. */
export type Layers = readonly Layer[];

export interface HeldImage extends Pick<StoredImage, "id" | "configBytes" | "document"> {
  readonly layers: Layers;
}

interface StoreParts {
  readonly parts: ImageParts;
  readonly intake: ImageIntake;
}

export class BuildStore {
  readonly #store: StoreParts;

  constructor(store: StoreParts) {
    this.#store = store;
  }

  async lease(signal: AbortSignal): Promise<LayerLease> {
    await this.#store.parts.recovered(signal);
    return new LayerLease(this.#store);
  }

  /** Packed and unpacked. */
  sizeBytes({ blob, chainId }: KeptLayer): number {
    const { content, layers } = this.#store.parts;
    const [packed, files] = [content.sizeBytes(blob.digest), layers.sizeBytes(chainId)];
    // What its files have more than its plain tar are holes.
    return packed + (blob.mediaType === PLAIN ? Math.min(packed, files) : files);
  }

  /** Chain ids. */
  inImages(): ReadonlySet<string> {
    return new Set([...this.#store.parts.images.values()].flatMap(({ layers }) => layers));
  }

  /** Of layers that are kept no longer, removes what nothing else has. */
  release(layers: readonly KeptLayer[]): Promise<void> {
    return discard(
      this.#store.parts,
      layers.map(({ blob }) => blob.digest),
    );
  }
}

/** Whatever one build has asked for or made stays until this is disposed of, also when its image is removed. */
export class LayerLease implements AsyncDisposable {
  readonly #store: StoreParts;
  readonly #parts: ImageParts;
  readonly #unpins: (() => void)[] = [];
  readonly #digests = new Set<string>();
  readonly #bases: StoredImage[] = [];
  #hasWritten = false;

  constructor(store: StoreParts) {
    this.#store = store;
    this.#parts = store.parts;
  }

  image(ref: string): HeldImage | undefined {
    const image = findImage(this.#parts.images, ref)?.image;
    if (image === undefined) return undefined;
    const layers = layersOf(image, this.#parts).map((own, index) => {
      const diffId = image.document.diffIds[index] ?? "";
      // A pull leaves out what is here unpacked, in whatever form that came.
      const plain = { mediaType: PLAIN, digest: diffId, sizeBytes: this.#parts.content.sizeBytes(diffId) };
      const blob = [own, plain].find((form) => this.has(form)) ?? blobsByDiffId(this.#parts).get(diffId) ?? own;
      return this.#pin({ blob, diffId, chainId: image.layers[index] ?? "" });
    });
    this.#bases.push(image);
    this.#parts.used(image.id);
    return { ...image, layers };
  }

  has(blob: Descriptor): boolean {
    return this.#parts.content.has(blob.digest);
  }

  /** Topmost first. */
  folders(layers: Layers): readonly string[] {
    return layers.map(({ chainId }) => this.#parts.layers.folder(chainId)).reverse();
  }

  async add(below: Layers, tar: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<Layer> {
    this.#hasWritten = true;
    const blob = { mediaType: PLAIN, ...(await this.#parts.content.keep(tar, signal)) };
    return this.stack(below, { blob, diffId: blob.digest, origins: [] }, signal);
  }

  /** Fetches and unpacks what is missing of it. */
  async stack(
    below: Layers,
    { blob, diffId, origins }: Omit<Layer, "chainId"> & { readonly origins: readonly Origin[] },
    signal: AbortSignal,
  ): Promise<Layer> {
    const { content, layers } = this.#parts;
    const chain = below.map(({ chainId }) => chainId);
    const layer = this.#pin({ blob, diffId, chainId: chainIds([...chain.slice(-1), diffId]).at(-1) ?? "" });
    if (below.length >= LAYERS_MAX)
      throw new SwarmError(
        "InvalidArgument",
        `max depth exceeded: an image has at most ${LAYERS_MAX} layers; join steps, or copy from this stage into a new one`,
      );
    this.#hasWritten ||= !this.has(blob) || !layers.has(layer.chainId);
    await this.#fetch(blob, origins, signal);
    const source = { file: content.path(blob.digest), offset: 0, length: blob.sizeBytes };
    await layers.ensure({ ...layer, source, below: chain }, signal);
    return layer;
  }

  /** Fetches the blobs of base images that were dropped for room. False: other nodes cannot have all of these from here. */
  async complete(layers: Layers, registryOf: Sender["registryOf"], signal: AbortSignal): Promise<boolean> {
    for (const { blob, chainId } of layers.filter((layer) => !this.has(layer.blob))) {
      const roots = this.#bases.flatMap((base) => (base.layers.includes(chainId) ? base.roots : []));
      try {
        await this.#fetch(
          blob,
          roots.flatMap((root) => originOf({ parts: this.#parts, registryOf }, root) ?? []),
          signal,
        );
      } catch (error) {
        if (signal.aborted || !isSwarmError(error)) throw error;
        return false;
      }
    }
    return true;
  }

  /** Answers the id. `tags`: in familiar form. */
  async list(
    {
      config,
      layers,
      tags,
    }: { readonly config: Uint8Array; readonly layers: Layers; readonly tags: readonly string[] },
    signal: AbortSignal,
  ): Promise<string> {
    const id = sha256(config);
    const known = this.#parts.images.get(id);
    if (known !== undefined && tags.every((tag) => known.tags.includes(tag) && !known.pulledTags.includes(tag)))
      return id;
    const chosen = made(
      { digest: id, sizeBytes: config.length },
      layers.map(({ blob }) => blob),
    );
    const arrival = {
      chosen,
      tags,
      beside: [],
      origins: [localOrigin(() => [config])],
      repositories: [],
      feed: new ProgressFeed(),
    };
    await this.#store.intake.arrive({ ...arrival, from: "here", lacksBase: true, isRepeatable: true }, signal);
    return id;
  }

  /** In a form that registries take. */
  async compressed(layer: Layer, signal: AbortSignal): Promise<OutgoingBlob> {
    const { content } = this.#parts;
    const read = ({ digest }: Descriptor): AsyncIterable<Uint8Array> => content.read(digest, { from: 0 }, signal);
    const bytes = layer.blob.mediaType.endsWith("gzip")
      ? layer.blob
      : await content.keep(gzip(decompress(read(layer.blob))), signal);
    const { blob } = this.#pin({ ...layer, blob: { ...bytes, mediaType: `${PLAIN}.gzip` } });
    this.#hasWritten = true;
    return { descriptor: blob, repositories: [], read: () => read(blob) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const unpin of this.#unpins) unpin();
    if (!this.#hasWritten && this.#bases.every(({ id }) => this.#parts.images.has(id))) return;
    await discard(this.#parts, this.#digests);
    this.#parts.settleSoon();
  }

  #fetch(blob: Descriptor, origins: readonly Origin[], signal: AbortSignal): Promise<void> {
    const { clock, content, random } = this.#parts;
    return content.ensure(blob, { clock, random, origins, onBytes: () => undefined }, signal);
  }

  #pin(layer: Layer): Layer {
    this.#unpins.push(this.#parts.layers.pin([layer.chainId]), this.#parts.content.pin([layer.blob.digest]));
    this.#digests.add(layer.blob.digest);
    return layer;
  }
}

async function discard(parts: ImageParts, digests: Iterable<string>): Promise<void> {
  await parts.content.remove(digests, (digest) => parts.isContent(digest));
  await parts.collect();
}
