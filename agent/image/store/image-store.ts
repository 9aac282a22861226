// A node's image store: load, import, pull, list, inspect, tag, remove, and resolve for a container. It does no
// networking: data arrives as streams or from origins that the caller supplies. An image appears only when it is
// complete.
// On disk:
// - index.json: IDs and tags
// - blobs/sha256/<hex>: configs
// - layers/<chain id>/fs: unpacked layers
// - content/: the original content and its metadata
// - tmp/: incoming archives, emptied at startup

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { removeTree } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { HOST_ARCHITECTURE } from "../../../proto/base/host-architecture.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { Random } from "../../../proto/base/random.ts";
import { Group } from "../../../proto/base/task-group.ts";
import type { InventoryImage, InventoryTag } from "../../../proto/gen/blobs.ts";
import type { Image, ImageProgress, LoadedBackupImage } from "../../../proto/gen/local.ts";
import type { BackupImage, BackupSource, ExportedImages } from "../../../proto/model/image/backup.ts";
import type { ImageReference } from "../../../proto/model/image/reference.ts";
import type { OwnedTag } from "../../../proto/model/users/images.ts";
import { BuildStore } from "./build-store.ts";
import { isCrossBuilt } from "../cross-built.ts";
import { historyOf } from "../history.ts";
import { missingContent } from "./content-store.ts";
import { Cleaner, type CleanupThresholds, type DiskUse } from "../cleanup/cleaner.ts";
import type { ManifestBytes, Origin, OutgoingImage } from "../content.ts";
import { type Derivation, deriveImage } from "../derive.ts";
import { DOCUMENT_BYTES_MAX, type ImageDocument } from "../image-config.ts";
import { describeImage, newestFirst, sizeOf } from "./describe.ts";
import { type TagStacks, digestOf, inventoryOf, type ImageMetadata } from "./image-metadata.ts";
import { inventoryTagsOf } from "../lookup/inventory-tags.ts";
import type { StoredImage } from "./image-index.ts";
import { ImageStorage, type ImageStorageOptions } from "./image-storage.ts";
import { type InheritedName, withInheritance } from "./inherited.ts";
import { ImageIngester, type ImportOptions } from "./ingest.ts";
import {
  findImage,
  imagesByDigest,
  ownedTagsOf,
  requireImage,
  planRemoval,
  parseNewTag,
  withPushed,
  withTags,
  withoutTag,
} from "./naming.ts";
import { mediaTypeOf } from "../manifest.ts";
import { configPlatform, matchingPlatforms, type Platform, platformText, type TargetPlatform } from "../platform.ts";
import { prepareOutgoing } from "../transfer/outgoing.ts";
import type { OldBuildsDeps } from "../cleanup/old-builds.ts";
import { awaitsDeploy, mayBeBuild } from "../cleanup/prune.ts";
import { pruneImages } from "../cleanup/prune-images.ts";
import { pullImage } from "../transfer/pull.ts";
import { RegistryCheck } from "../cleanup/registry-check.ts";
import { saveImages } from "../archive/save.ts";
import type { Sender } from "../transfer/sendable.ts";
import { type ClusterNeeds, ServiceImages, heldImage } from "../cleanup/service-images.ts";
import type { FoundImage, HistoryLine, Pruned, PruneOptions, PullRequest, StoreUsage } from "./api.ts";
import { bytesOf, type MakeRoom } from "../transfer/fetch-image.ts";
import { usageOf } from "../cleanup/usage.ts";
import { ProjectFileStore } from "./project-files.ts";
import type { BuiltImage } from "../../../proto/gen/volume-jobs.ts";

export interface ImageStoreOptions
  extends
    Pick<ImageStorageOptions, "keptLayers" | "storage">,
    Partial<Pick<OldBuildsDeps, "onBuildsRemoved" | "queryBuilds">> {
  /** `<state>/images`. Only this store writes there. */
  readonly dir: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The number of this node's containers that use each image, by ID ("sha256:<hex>"). These images are not removed. */
  readonly inUse: () => ReadonlyMap<string, number>;
  /** Called when images or their content are added or removed, so `digests` may have changed. */
  readonly onChange?: () => void;
  /** The image references of this node's tasks, including finished ones. Defaults to none. */
  readonly named?: () => Iterable<string>;
  /** The image references of this node's containers. A prune keeps these tags. */
  readonly namedByContainers?: () => Iterable<string>;
  /** Reports which images the cluster's services need. Defaults to none. */
  readonly needed?: ClusterNeeds;
  /**
   * Returns a repository's registry, to refetch content that was removed to free space. If absent, nothing is
   * refetched.
   */
  readonly registryOf?: (repository: string) => Origin | undefined;
  /** The disk usage thresholds for cleanup. If absent, cleanup is disabled. */
  readonly cleaning?: CleanupThresholds;
  /** The architecture to select from multi-platform images, such as "amd64". Defaults to the host's. */
  readonly architecture?: string;
}

export interface ResolvedImage {
  readonly id: string;
  readonly config: ImageDocument;
  /** Read-only directories, topmost first. */
  readonly layers: readonly string[];
}

const NEVER: AbortSignal = new AbortController().signal;

export class ImageStore {
  readonly building: BuildStore;
  readonly files: ProjectFileStore;
  readonly #options: ImageStoreOptions;
  readonly #hostPlatform: TargetPlatform;
  readonly #storage: ImageStorage;
  readonly #intake: ImageIngester;
  readonly #sender: Sender;
  readonly #cleaner: Cleaner;
  readonly #services: ServiceImages;
  readonly #changed = new Notifier();

  constructor(options: ImageStoreOptions) {
    this.#options = options;
    const architecture = options.architecture ?? HOST_ARCHITECTURE;
    this.#hostPlatform = { os: "linux", architecture, variant: "", isExact: false };
    const onChange = (): void => {
      options.onChange?.();
      this.#changed.raise();
    };
    this.#storage = new ImageStorage({ ...options, onChange });
    const {
      cleaning = { fromPercent: 100, toPercent: 100 },
      inUse,
      named = () => [],
      registryOf = () => undefined,
    } = options;
    this.#sender = { storage: this.#storage, registryOf };
    const services = new ServiceImages(options.needed ?? (() => Promise.resolve([])));
    this.#services = services;
    const sweep = (signal: AbortSignal): Promise<void> => this.files.removeUnneeded(signal);
    const cleaner = new Cleaner({ ...this.#sender, inUse, named, services, sweep, limits: cleaning });
    this.#cleaner = cleaner;
    const makeRoom: MakeRoom = (bytes, signal) => cleaner.makeRoom(bytes, signal);
    this.#intake = new ImageIngester({ storage: this.#storage, hostPlatform: this.#hostPlatform, makeRoom });
    this.building = new BuildStore({ ...this.#sender, intake: this.#intake, makeRoom });
    this.files = new ProjectFileStore({
      storage: this.#storage,
      intake: this.#intake,
      inUse,
      needed: async (images, signal) => (await services.irreplaceable(images, this.#registryCheck(), signal)).keys(),
    });
  }

  /** Loads the store and cleans up after a crash. Call it once, before any other method. */
  async open(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const tmp = join(this.#options.dir, "tmp");
    await removeTree(tmp);
    await mkdir(tmp, { recursive: true, mode: 0o700 });
    await this.#storage.open();
  }

  /** Until `signal` aborts, removes old builds, and data that can be fetched again when the disk fills up. */
  async run(signal: AbortSignal): Promise<void> {
    const group = new Group(signal);
    group.spawn((stop) => this.#cleaner.run(stop));
    group.spawn(async (stop) => {
      const { queryBuilds } = this.#options;
      if (queryBuilds === undefined) return;
      while (!this.#storage.images.values().some(mayBeBuild)) await this.#changed.wait(stop);
      const { followBuilds } = await import("../cleanup/old-builds.ts");
      await followBuilds({ ...this.#options, queryBuilds, storage: this.#storage }, this.#changed, stop);
    });
    await group.join();
  }

  /** Runs one cleanup check now. */
  clean(signal: AbortSignal): Promise<void> {
    return this.#cleaner.clean(signal);
  }

  /** Returns the image disk's usage and the cleanup thresholds. */
  disk(): Promise<DiskUse> {
    return this.#cleaner.disk();
  }

  /** Stops the worker threads. Loads and pulls in progress fail. */
  async close(): Promise<void> {
    await this.#storage.close();
  }

  /**
   * Loads the images of a docker-archive or an OCI layout (a tar, optionally compressed). Each image is available when
   * its progress line is emitted. Throws InvalidArgument for an invalid image and ResourceExhausted for a full disk.
   */
  load(stream: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncIterable<ImageProgress> {
    return this.#intake.load(stream, signal);
  }

  /** Creates an image from a root file system tar, optionally compressed. The last line is its ID. Throws like load. */
  importTar(
    options: ImportOptions,
    stream: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncIterable<ImageProgress> {
    return this.#intake.importTar(options, stream, signal);
  }

  /** Creates an image from a stored one plus one layer, and returns its ID. Throws like load. */
  derive(step: Derivation, signal: AbortSignal): Promise<string> {
    return deriveImage({ storage: this.#storage, intake: this.#intake }, step, signal);
  }

  /**
   * Yields Docker's progress lines for each layer, then "Digest: sha256:...". The image is stored when the stream ends.
   * Throws like load, or the last origin's error, or NotFound if no origin has the image for this platform.
   */
  pull(request: PullRequest, signal: AbortSignal): AsyncIterable<ImageProgress> {
    return pullImage(
      { storage: this.#storage, intake: this.#intake, hostPlatform: this.#hostPlatform },
      request,
      signal,
    );
  }

  /** Returns all images, newest first, without their configs. */
  list(): Promise<readonly Image[]> {
    const images = [...this.#storage.images.values()].map((image) => this.#describe(image));
    return Promise.resolve(images.map((image) => ({ ...image, configJson: new Uint8Array() })).sort(newestFirst));
  }

  /** Returns the root digests of the images that this node can serve completely, most recently used first. */
  digests(): readonly string[] {
    const { content, images } = this.#storage;
    return [...images.values()]
      .sort((one, other) => other.lastUsedAtMs - one.lastUsedAtMs)
      .flatMap(({ roots }) => roots)
      .filter(({ config, layers, manifests }) =>
        [...manifests, config, ...layers].every(({ digest }) => content.has(digest)),
      )
      .flatMap(({ manifests }) => manifests[0]?.digest ?? []);
  }

  /** For the leader: every image, and whether it came from a registry. Project files come first, as it may be cut. */
  inventory(): readonly InventoryImage[] {
    return [...this.#storage.images.values()]
      .flatMap(inventoryOf)
      .sort((a, b) => Number(a.filesStack === undefined) - Number(b.filesStack === undefined));
  }

  inventoryTags(): readonly InventoryTag[] {
    return [...this.#storage.images.values()].flatMap((image) => inventoryTagsOf(image, sizeOf(this.#storage, image)));
  }

  /** Rejects with NotFound. `ref` is a name, an ID or an ID prefix. */
  inspect(ref: string): Promise<Image> {
    return Promise.try(() => this.#describe(requireImage(this.#storage.images, ref).image));
  }

  /** The image's ID and the tags that `ref` stands for: itself if it is a tag, otherwise all of the image's. */
  ownership(ref: string): { readonly id: string; readonly tags: readonly OwnedTag[] } | undefined {
    const found = findImage(this.#storage.images, ref);
    if (found === undefined) return undefined;
    const tags = ownedTagsOf(found.image).filter(({ tag }) => found.kind !== "tag" || tag === found.tag);
    return { id: found.image.id, tags };
  }

  get tagClock(): ImageStorage["tagClock"] {
    return this.#storage.tagClock;
  }

  metadata(id: string): ImageMetadata | undefined {
    return this.#storage.images.get(id);
  }

  /** `ref` is a name, an ID, or the digest of an index or manifest, with or without a name. */
  find(ref: string): Promise<FoundImage | undefined> {
    return Promise.try(() => {
      const found = findImage(this.#storage.images, ref);
      if (found === undefined) return undefined;
      if (found.kind === "digest") return this.#byDigest(found.digest);
      const { image, kind } = found;
      const isPulled = kind === "tag" && image.pulledTags.includes(found.tag);
      return this.#found(image, isPulled);
    });
  }

  #found(image: StoredImage, isPulled: boolean): FoundImage {
    const found: FoundImage = { id: image.id, digest: digestOf(image), from: isPulled ? "registry" : "here" };
    if (!isCrossBuilt(image, this.#hostPlatform)) return found;
    return { ...found, crossBuiltFor: platformText(configPlatform(image.configBytes)) };
  }

  /** If the digest is an index, prefers the stored image that matches this node's platform. */
  #byDigest(digest: string): FoundImage | undefined {
    const all = imagesByDigest(this.#storage.images, digest);
    const own = matchingPlatforms(all.map(withPlatform), this.#hostPlatform)[0]?.image;
    const image = own ?? all[0];
    if (image === undefined) return undefined;
    const isPulled = image.roots.some(({ isInRegistry }) => isInRegistry);
    const isOnlyOne = image.roots.some(({ manifests }) => manifests.at(-1)?.digest === digest);
    const found = this.#found(image, isPulled);
    return own === undefined && isPulled && !isOnlyOne ? { ...found, isForeign: true } : found;
  }

  /** Returns the image's history, newest step first. Rejects with NotFound. */
  history(ref: string): Promise<readonly HistoryLine[]> {
    return Promise.try(() =>
      historyOf(requireImage(this.#storage.images, ref).image, (chainId) => this.#storage.layers.sizeBytes(chainId)),
    );
  }

  /**
   * Prepares an image for a push. Missing or uncompressed layers are packed first, which takes time. Rejects with
   * NotFound.
   */
  async outgoing(ref: string, signal: AbortSignal): Promise<OutgoingImage> {
    return prepareOutgoing(this.#sender, requireImage(this.#storage.images, ref), signal);
  }

  /** Records that a registry now has the image under this name and digest. */
  async pushed(ref: string, reference: ImageReference, digest: string): Promise<void> {
    const repository = `${reference.domain}/${reference.path}`;
    await this.#storage.change((images) => {
      const found = findImage(images, ref);
      return found === undefined ? images : withPushed(images, found, { repository, digest });
    });
  }

  /** Writes a `docker save` tar that is also an OCI layout. The same images yield the same bytes. Throws NotFound. */
  save(refs: readonly string[], signal: AbortSignal): AsyncIterable<Uint8Array> {
    return saveImages(this.#sender, refs, signal);
  }

  /** See ImageExporter. */
  async export<T>(
    images: readonly BackupImage[],
    use: (exported: ExportedImages) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const { exportImages } = await import("../backup/export.ts");
    return exportImages(this.#storage, { images, use }, signal);
  }

  /** Loads what `export` laid out. Throws if the catalog cannot be read. */
  async *restore(source: BackupSource, signal: AbortSignal): AsyncIterable<LoadedBackupImage> {
    const { restoreImages } = await import("../backup/restore.ts");
    yield* restoreImages(
      { storage: this.#storage, intake: this.#intake, hostPlatform: this.#hostPlatform },
      source,
      signal,
    );
  }

  /** Removes unused images: untagged ones, or all. Keeps those that services need and no registry has. */
  prune(options: PruneOptions, signal: AbortSignal): Promise<Pruned> {
    const deps = { ...this.#options, storage: this.#storage, services: this.#services, usage: () => this.usage() };
    return pruneImages({ ...deps, registries: this.#registryCheck() }, options, signal);
  }

  async removeBuilt(built: readonly BuiltImage[], signal: AbortSignal): Promise<void> {
    const { inUse, named = () => [], needed = () => Promise.resolve([]) } = this.#options;
    const { removeBuiltImages } = await import("../cleanup/built-images.ts");
    return removeBuiltImages({ inUse, named, needed, storage: this.#storage }, built, signal);
  }

  /** The IDs of the unused images that a prune would keep, as far as that is known without asking a registry. */
  async retained(signal: AbortSignal): Promise<ReadonlySet<string>> {
    const { clock, needed = () => Promise.resolve([]) } = this.#options;
    const local = [...this.#storage.images.values()].filter(({ roots }) => !roots.some((root) => root.isInRegistry));
    const needs = await needed(local.map(heldImage), signal);
    const fresh = local.filter((image) => awaitsDeploy(image, clock.now()));
    return new Set([...(needs === "unknown" ? local : needs), ...fresh].map(({ id }) => id));
  }

  /** The space of `retained` images is not reclaimable. */
  usage(retained: ReadonlySet<string> = new Set()): Promise<StoreUsage> {
    const { content, images, layers } = this.#storage;
    const inUse = this.#options.inUse();
    const sizes = {
      images,
      retained,
      layerBytes: (chainId: string) => layers.sizeBytes(chainId),
      contentBytes: (digest: string) => content.sizeBytes(digest),
      containers: (id: string) => inUse.get(id) ?? 0,
    };
    return Promise.resolve(usageOf(sizes));
  }

  /** Returns the exact bytes of an index or a manifest. Rejects with NotFound. */
  async manifest(digest: string): Promise<ManifestBytes> {
    const { content } = this.#storage;
    await this.#storage.recovered(NEVER);
    // Anything larger is a layer.
    if (content.sizeBytes(digest) > DOCUMENT_BYTES_MAX) throw missingContent(digest);
    const bytes = await bytesOf(content, digest, NEVER);
    return { mediaType: mediaTypeOf(bytes), bytes };
  }

  /**
   * Streams a config or a layer, even while it is being downloaded. Throws NotFound, or Unavailable if the download
   * stops.
   */
  async *blob(digest: string, range: { readonly from: number }, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    await this.#storage.recovered(signal);
    yield* this.#storage.content.read(digest, range, signal);
  }

  /** Returns the config and layers needed to run a container. Rejects with NotFound. */
  resolve(ref: string): Promise<ResolvedImage> {
    return Promise.try(() => {
      const { image } = requireImage(this.#storage.images, ref);
      this.#storage.used(image.id);
      const layers = this.#storage.layers.dirs(image.layers);
      return { id: image.id, config: image.document, layers };
    });
  }

  /** Adds a tag, moving it from any other image that has it. Rejects with NotFound or InvalidArgument. */
  async tag(ref: string, target: string, tagStacks?: TagStacks): Promise<void> {
    const tag = parseNewTag(target);
    const naming = { tagStacks, atMs: this.tagClock.now([tag]) };
    await this.#storage.change((images) => withTags(images, requireImage(images, ref).image, [tag], naming));
  }

  /** Leaves the image in place. */
  untag(tag: string): Promise<void> {
    return this.#storage.change((images) => withoutTag(images, tag));
  }

  inherit(name: InheritedName): Promise<void> {
    return this.#storage.change((images) => withInheritance(images, name));
  }

  /**
   * Removes a tag, and also the image and its layers if that was its last tag. Returns the removed tags and digests.
   * Rejects with NotFound, or FailedPrecondition if a container uses the image or, unless forced, a service needs it.
   */
  async remove(
    ref: string,
    options: { readonly force: boolean },
    signal: AbortSignal,
  ): Promise<{ readonly untagged: readonly string[]; readonly deleted: readonly string[] }> {
    signal.throwIfAborted();
    const containers = (id: string): number => this.#options.inUse().get(id) ?? 0;
    if (!options.force) {
      const { images } = this.#storage;
      const removal = planRemoval(images, { ref, force: false, containers });
      await this.#services.checkRemoval(
        requireImage(images, ref).image,
        { removal, registries: this.#registryCheck() },
        signal,
      );
    }
    let untagged: readonly string[] = [];
    let deleted: readonly string[] = [];
    const before = this.#storage.images;
    await this.#storage.change((images) => {
      const plan = planRemoval(images, { ref, force: options.force, containers });
      untagged = plan.untagged;
      deleted = plan.deleted === undefined ? [] : [plan.deleted];
      return plan.images;
    });
    if (deleted.length === 0) return { untagged, deleted };
    const layers = await this.#storage.discard(deleted.flatMap((id) => before.get(id) ?? []));
    return { untagged, deleted: [...deleted, ...layers] };
  }

  #registryCheck(): RegistryCheck {
    return new RegistryCheck({ registryOf: this.#sender.registryOf, clock: this.#options.clock });
  }

  #describe(image: StoredImage): Image {
    return describeImage(this.#storage, image, this.#options.inUse().get(image.id) ?? 0);
  }
}

function withPlatform(image: StoredImage): { readonly image: StoredImage; readonly platform: Platform | undefined } {
  const { architecture, os } = image.document;
  return { image, platform: architecture === "" ? undefined : { architecture, os, variant: "" } };
}
