// The images of a node: load, import, pull, list, inspect, tag, remove, and what a container needs of one. No network of its own: what
// comes in comes as streams, or from origins that are handed in. An image appears when all of it is here.
//
// On the disk: index.json (ids and names), blobs/sha256/<hex> (configurations), layers/<chain id>/fs (unpacked layers), content/ (what
// images came as, byte for byte, and what is known of it), tmp/ (archives on their way in; emptied at the start).

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { removeTree } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { HOST_ARCHITECTURE } from "../../proto/base/host-architecture.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { Random } from "../../proto/base/random.ts";
import type { InventoryImage, InventoryTag } from "../../proto/gen/blobs.ts";
import { Image, type ImageProgress } from "../../proto/gen/local.ts";
import { familiarRepository, type ImageReference, parseImageReference } from "../../proto/model/image-reference.ts";
import { BuildStore } from "./build-store.ts";
import { historyOf } from "./history.ts";
import { missingContent } from "./content-store.ts";
import { Cleaner, type CleaningLimits, type DiskUse } from "./cleaner.ts";
import type { ManifestBytes, Origin, Outgoing } from "./content.ts";
import { type Derivation, deriveImage } from "./derive.ts";
import { DOCUMENT_BYTES_MAX, type ImageDocument } from "./image-config.ts";
import { digestOf, inventoryOf } from "./image-facts.ts";
import { inventoryTagsOf } from "./inventory-tags.ts";
import type { StoredImage } from "./image-index.ts";
import { ImageParts, type ImagePartsOptions } from "./image-parts.ts";
import { ImageIntake, type ImportOptions } from "./intake.ts";
import { findImage, imagesByDigest, needImage, planRemoval, tagToGive, withPushed, withTags } from "./naming.ts";
import { mediaTypeOf } from "./manifest.ts";
import { fitting, type Platform, type Wanted } from "./platform.ts";
import { outgoing } from "./outgoing.ts";
import { prunable } from "./prune.ts";
import { pullImage } from "./pull.ts";
import { RegistryCheck } from "./registry-check.ts";
import { saveImages } from "./save.ts";
import type { Sender } from "./sendable.ts";
import { type ClusterNeeds, ServiceImages } from "./service-images.ts";
import type {
  FoundImage,
  HistoryLine,
  ImageCalls,
  Pruned,
  PruneOptions,
  PullRequest,
  StoreUsage,
} from "./store-calls.ts";
import { bytesOf, type MakeRoom } from "./take-image.ts";
import { usageOf } from "./usage.ts";

export interface ImageStoreOptions extends Pick<ImagePartsOptions, "keptLayers"> {
  /** `<state>/images`; this store alone writes there. */
  readonly dir: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Image ids ("sha256:<hex>") and how many containers of this node use each; those images are not removed. */
  readonly inUse: () => ReadonlyMap<string, number>;
  /** Images came or went, or parts of them did: what `digests` answers may be new. */
  readonly onChange?: () => void;
  /** What the tasks of this node call their images, those that ended included; absent: there are none. */
  readonly named?: () => Iterable<string>;
  /** Which images the cluster's services need; absent: none. */
  readonly needed?: ClusterNeeds;
  /** Where pulled images are, to fetch again what was removed when the disk was full; absent: nobody is asked. */
  readonly registryOf?: (repository: string) => Origin | undefined;
  /** When the disk is cleaned; absent: never. */
  readonly cleaning?: CleaningLimits;
  /** What images for several platforms are searched for: "amd64", "arm64". Absent: this machine's. */
  readonly architecture?: string;
}

export interface ResolvedImage {
  readonly id: string;
  readonly config: ImageDocument;
  /** Read-only folders, topmost first. */
  readonly layers: readonly string[];
}

const NEVER: AbortSignal = new AbortController().signal;

export class ImageStore implements ImageCalls {
  readonly building: BuildStore;
  readonly #options: ImageStoreOptions;
  readonly #machine: Wanted;
  readonly #parts: ImageParts;
  readonly #intake: ImageIntake;
  readonly #sender: Sender;
  readonly #cleaner: Cleaner;
  readonly #services: ServiceImages;

  constructor(options: ImageStoreOptions) {
    this.#options = options;
    const architecture = options.architecture ?? HOST_ARCHITECTURE;
    this.#machine = { os: "linux", architecture, variant: "", isExact: false };
    this.#parts = new ImageParts(options);
    const {
      cleaning = { fromPercent: 100, toPercent: 100 },
      inUse,
      named = () => [],
      registryOf = () => undefined,
    } = options;
    this.#sender = { parts: this.#parts, registryOf };
    const services = new ServiceImages(options.needed ?? (() => Promise.resolve([])));
    this.#services = services;
    const cleaner = new Cleaner({ ...this.#sender, inUse, named, services, limits: cleaning });
    this.#cleaner = cleaner;
    const makeRoom: MakeRoom = (bytes, signal) => cleaner.makeRoom(bytes, signal);
    this.#intake = new ImageIntake({ parts: this.#parts, machine: this.#machine, makeRoom });
    this.building = new BuildStore({ ...this.#sender, intake: this.#intake });
  }

  /** Reads what is there and sweeps what a crash left. Before any other call, once. */
  async open(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const tmp = join(this.#options.dir, "tmp");
    await removeTree(tmp);
    await mkdir(tmp, { recursive: true, mode: 0o700 });
    await this.#parts.open();
  }

  /** Looks after the disk until `signal` aborts: removes what can be had again when it fills up. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#cleaner.run(signal);
  }

  /** One such look, now. */
  clean(signal: AbortSignal): Promise<void> {
    return this.#cleaner.clean(signal);
  }

  /** How full the disk of the images is, and from when on they are cleaned. */
  disk(): Promise<DiskUse> {
    return this.#cleaner.disk();
  }

  /** Ends the threads. Loads and pulls in work fail. */
  async close(): Promise<void> {
    await this.#parts.close();
  }

  /**
   * Takes the images of a docker-archive or an OCI layout (tar, also compressed). Each is there when its line comes. Throws
   * InvalidArgument for what is no sound image, ResourceExhausted for a full disk.
   */
  load(stream: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncIterable<ImageProgress> {
    return this.#intake.load(stream, signal);
  }

  /** Makes an image of a root file system's tar (also compressed). The last line is its id. Throws as load does. */
  importTar(
    options: ImportOptions,
    stream: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncIterable<ImageProgress> {
    return this.#intake.importTar(options, stream, signal);
  }

  /** Makes an image of one that is here and a further layer; answers its id. Throws as load does. */
  derive(step: Derivation, signal: AbortSignal): Promise<string> {
    return deriveImage({ parts: this.#parts, intake: this.#intake }, step, signal);
  }

  /** Throws as load does; also NotFound when nobody has it or it has nothing for the platform, and what the last origin said. */
  pull(request: PullRequest, signal: AbortSignal): AsyncIterable<ImageProgress> {
    return pullImage({ parts: this.#parts, intake: this.#intake, machine: this.#machine }, request, signal);
  }

  /** All images, the newest first. Without their configuration documents. */
  list(): Promise<readonly Image[]> {
    const images = [...this.#parts.images.values()].map((image) => this.#describe(image));
    return Promise.resolve(images.map((image) => ({ ...image, configJson: new Uint8Array() })).sort(newestFirst));
  }

  /** What others can have whole from here, by the digest that names stand for; the latest used first. */
  digests(): readonly string[] {
    const { content, images } = this.#parts;
    return [...images.values()]
      .sort((one, other) => other.lastUsedAtMs - one.lastUsedAtMs)
      .flatMap(({ roots }) => roots)
      .filter(({ config, layers, manifests }) =>
        [...manifests, config, ...layers].every(({ digest }) => content.has(digest)),
      )
      .flatMap(({ manifests }) => manifests[0]?.digest ?? []);
  }

  /** For the leader: every image, and whether it came from a registry. */
  inventory(): readonly InventoryImage[] {
    return [...this.#parts.images.values()].flatMap(inventoryOf);
  }

  inventoryTags(): readonly InventoryTag[] {
    return [...this.#parts.images.values()].flatMap(inventoryTagsOf);
  }

  /** Rejects with NotFound. `ref` is a name, an id or the start of one. */
  inspect(ref: string): Promise<Image> {
    return Promise.try(() => this.#describe(needImage(this.#parts.images, ref).image));
  }

  find(ref: string): Promise<FoundImage | undefined> {
    return Promise.try(() => {
      const found = findImage(this.#parts.images, ref);
      if (found === undefined) return undefined;
      if (found.kind === "digest") return this.#byDigest(found.digest);
      const { image, kind } = found;
      const isPulled = kind === "tag" && image.pulledTags.includes(found.tag);
      return { id: image.id, digest: digestOf(image), from: isPulled ? "registry" : "here" };
    });
  }

  /** Of the images that an index stands for, this machine's where it is here. */
  #byDigest(digest: string): FoundImage | undefined {
    const all = imagesByDigest(this.#parts.images, digest);
    const own = fitting(all.map(withPlatform), this.#machine)[0]?.image;
    const image = own ?? all[0];
    if (image === undefined) return undefined;
    const isPulled = image.roots.some(({ isInRegistry }) => isInRegistry);
    const isOnlyOne = image.roots.some(({ manifests }) => manifests.at(-1)?.digest === digest);
    const found: FoundImage = { id: image.id, digest: digestOf(image), from: isPulled ? "registry" : "here" };
    return own === undefined && isPulled && !isOnlyOne ? { ...found, isForeign: true } : found;
  }

  /** How it was made, the newest step first. Rejects with NotFound. */
  history(ref: string): Promise<readonly HistoryLine[]> {
    return Promise.try(() =>
      historyOf(needImage(this.#parts.images, ref).image, (chainId) => this.#parts.layers.sizeBytes(chainId)),
    );
  }

  /** What a registry needs of it. Layers that are gone, or plain, are packed first, which takes time. Rejects with NotFound. */
  async outgoing(ref: string, signal: AbortSignal): Promise<Outgoing> {
    return outgoing(this.#sender, needImage(this.#parts.images, ref), signal);
  }

  /** A registry has it now, by this name and digest. */
  async pushed(ref: string, reference: ImageReference, digest: string): Promise<void> {
    const repository = `${reference.domain}/${reference.path}`;
    await this.#parts.change((images) => {
      const found = findImage(images, ref);
      return found === undefined ? images : withPushed(images, found, { repository, digest });
    });
  }

  /** A tar as `docker save` writes it, which is an OCI layout too; the same bytes for the same images. Throws NotFound. */
  save(refs: readonly string[], signal: AbortSignal): AsyncIterable<Uint8Array> {
    return saveImages(this.#sender, refs, signal);
  }

  /** Removes images that no container uses: those without a name, or all. Keeps what services need and no registry has. */
  async prune(options: PruneOptions, signal: AbortSignal): Promise<Pruned> {
    signal.throwIfAborted();
    const containers = (id: string): number => this.#options.inUse().get(id) ?? 0;
    const candidates = prunable(this.#parts.images, { ...options, containers });
    const kept = await this.#services.irreplaceable(candidates, this.#registryCheck(), signal);
    // An image that arrived or got a name in the meantime was not checked.
    const checked = new Map(candidates.filter(({ id }) => !kept.has(id)).map(({ id, tags }) => [id, tags]));
    const isChecked = ({ id, tags }: StoredImage): boolean =>
      checked.has(id) && tags.every((tag) => checked.get(id)?.includes(tag));
    const before = await this.usage();
    let pruned: readonly StoredImage[] = [];
    await this.#parts.change((images) => {
      pruned = prunable(images, { ...options, containers }).filter(isChecked);
      const ids = new Set(pruned.map(({ id }) => id));
      return ids.size === 0 ? images : new Map([...images].filter(([id]) => !ids.has(id)));
    });
    const layers = await this.#parts.discard(pruned);
    const after = await this.usage();
    return {
      untagged: pruned.flatMap((image) => [...image.tags, ...repoDigests(image)]),
      deleted: [...pruned.map(({ id }) => id), ...layers],
      freedBytes: Math.max(0, before.sizeBytes - after.sizeBytes),
      kept: [...kept.values()],
    };
  }

  usage(): Promise<StoreUsage> {
    const { content, images, layers } = this.#parts;
    const inUse = this.#options.inUse();
    const sizes = {
      images,
      layerBytes: (chainId: string) => layers.sizeBytes(chainId),
      contentBytes: (digest: string) => content.sizeBytes(digest),
      containers: (id: string) => inUse.get(id) ?? 0,
    };
    return Promise.resolve(usageOf(sizes));
  }

  /** An index or a manifest, byte for byte. Rejects with NotFound. */
  async manifest(digest: string): Promise<ManifestBytes> {
    const { content } = this.#parts;
    await this.#parts.recovered(NEVER);
    // What is longer is a layer.
    if (content.sizeBytes(digest) > DOCUMENT_BYTES_MAX) throw missingContent(digest);
    const bytes = await bytesOf(content, digest, NEVER);
    return { mediaType: mediaTypeOf(bytes), bytes };
  }

  /** A configuration or a layer, also one that is still coming in. Throws NotFound, and Unavailable when it stops coming. */
  async *blob(digest: string, range: { readonly from: number }, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    await this.#parts.recovered(signal);
    yield* this.#parts.content.read(digest, range, signal);
  }

  /** What a container needs. Rejects with NotFound. */
  resolve(ref: string): Promise<ResolvedImage> {
    return Promise.try(() => {
      const { image } = needImage(this.#parts.images, ref);
      this.#parts.used(image.id);
      const layers = image.layers.map((chainId) => this.#parts.layers.folder(chainId)).reverse();
      return { id: image.id, config: image.document, layers };
    });
  }

  /** Gives an image one more name; another image of that name loses it. Rejects with NotFound or InvalidArgument. */
  async tag(ref: string, target: string): Promise<void> {
    const tag = tagToGive(target);
    await this.#parts.change((images) => withTags(images, needImage(images, ref).image, [tag]));
  }

  /**
   * Takes a name away, and the image with its layers when that was its last. Answers names, and digests of the image and its
   * layers. Rejects with NotFound, or FailedPrecondition while a container uses it or, unless forced, a service needs it.
   */
  async remove(
    ref: string,
    options: { readonly force: boolean },
    signal: AbortSignal,
  ): Promise<{ readonly untagged: readonly string[]; readonly deleted: readonly string[] }> {
    signal.throwIfAborted();
    const containers = (id: string): number => this.#options.inUse().get(id) ?? 0;
    if (!options.force) {
      const { images } = this.#parts;
      const removal = planRemoval(images, { ref, force: false, containers });
      await this.#services.checkRemoval(
        needImage(images, ref).image,
        { removal, registries: this.#registryCheck() },
        signal,
      );
    }
    let untagged: readonly string[] = [];
    let deleted: readonly string[] = [];
    const before = this.#parts.images;
    await this.#parts.change((images) => {
      const plan = planRemoval(images, { ref, force: options.force, containers });
      untagged = plan.untagged;
      deleted = plan.deleted === undefined ? [] : [plan.deleted];
      return plan.images;
    });
    if (deleted.length === 0) return { untagged, deleted };
    const layers = await this.#parts.discard(deleted.flatMap((id) => before.get(id) ?? []));
    return { untagged, deleted: [...deleted, ...layers] };
  }

  #registryCheck(): RegistryCheck {
    return new RegistryCheck({ registryOf: this.#sender.registryOf, clock: this.#options.clock });
  }

  #describe(image: StoredImage): Image {
    const { document } = image;
    const createdAtMs = Date.parse(document.created);
    return Image.create({
      id: image.id,
      tags: image.tags,
      createdAtMs: Number.isFinite(createdAtMs) ? createdAtMs : 0,
      sizeBytes: image.layers.reduce((sum, chainId) => sum + this.#parts.layers.sizeBytes(chainId), 0),
      architecture: document.architecture,
      os: document.os,
      layers: document.diffIds,
      configJson: image.configBytes,
      containers: this.#options.inUse().get(image.id) ?? 0,
      labels: { ...document.config.Labels },
      repoDigests: repoDigests(image),
      digest: digestOf(image),
      lastUsedAtMs: this.#parts.lastUsedAtMs(image),
    });
  }
}

function repoDigests({ roots }: StoredImage): readonly string[] {
  return roots.flatMap(({ manifests, repositories }) =>
    repositories.map((name) => `${familiarRepository(parseImageReference(name))}@${manifests[0]?.digest}`),
  );
}

function withPlatform(image: StoredImage): { readonly image: StoredImage; readonly platform: Platform | undefined } {
  const { architecture, os } = image.document;
  return { image, platform: architecture === "" ? undefined : { architecture, os, variant: "" } };
}

function newestFirst(one: Image, other: Image): number {
  return other.createdAtMs - one.createdAtMs || (one.id < other.id ? -1 : 1);
}
