// Finds a form of an image that can be pushed or saved. Uses the original blobs if this node or their registry still
// has them. Otherwise it repacks the layers and stores the result, so that the image is sent identically next time.

import { createReadStream } from "node:fs";
import { decompress, gzip, removeTree } from "../../../native/index.ts";
import { synthesizeManifest } from "../archive/images.ts";
import type { Descriptor, Origin } from "../content.ts";
import { parseJson, record } from "../image-config.ts";
import { COPY, type ImageRoot, namedRoots } from "../store/image-metadata.ts";
import type { StoredImage } from "../store/image-index.ts";
import type { ImageStorage } from "../store/image-storage.ts";
import { withTags } from "../store/naming.ts";

export interface Sender {
  readonly storage: ImageStorage;
  /** Returns the origin for content that is no longer stored, or undefined if it cannot be refetched. */
  readonly registryOf: (repository: string) => Origin | undefined;
}

export interface Sendable {
  readonly root: ImageRoot;
  /** Notices to show the user first. */
  readonly notes: readonly string[];
}

const GZIP = "application/vnd.docker.image.rootfs.diff.tar.gzip";

/** The destination matters because registries do not accept the uncompressed layers of `docker save`. */
export async function sendable(
  sender: Sender,
  image: StoredImage,
  to: "registry" | "archive",
  signal: AbortSignal,
): Promise<Sendable> {
  const { storage } = sender;
  return storage.alone(`pack ${image.id}`, async () => {
    await storage.recovered(signal);
    // An earlier call may have packed it.
    const roots = namedRoots(storage.images.get(image.id) ?? image);
    const complete = roots.filter((root) => root.layers.every(({ digest }) => canBeRead(sender, root, digest)));
    const fine = complete.find(
      ({ layers }) => to === "archive" || layers.every(({ mediaType }) => isForRegistries(mediaType)),
    );
    if (fine !== undefined) return { root: fine, notes: [] };
    const plain = complete[0] ?? (await borrowed(storage, image, signal));
    const isFine = plain !== undefined && isReady(plain, to);
    const root = isFine
      ? plain
      : await (plain === undefined ? packed(storage, image, signal) : compressed(storage, plain, signal));
    await storage.change((images) => {
      const now = images.get(image.id);
      return now === undefined ? images : withTags(images, { ...now, roots: [...now.roots, root] }, [], { mark: COPY });
    });
    storage.settleSoon();
    const why =
      "The original layers of this image are no longer on this node. They were repacked, so the image will have a different ID and digest elsewhere.";
    return { root, notes: plain === undefined ? [why] : [] };
  });
}

/** Whether content is stored on this node or can be refetched from its registry. */
export function canBeRead(sender: Sender, root: ImageRoot, digest: string): boolean {
  return sender.storage.content.has(digest) || originOf(sender, root) !== undefined;
}

export function originOf(sender: Sender, { isInRegistry, repositories }: ImageRoot): Origin | undefined {
  const [repository] = repositories;
  return isInRegistry && repository !== undefined ? sender.registryOf(repository) : undefined;
}

function isReady({ layers }: ImageRoot, to: "registry" | "archive"): boolean {
  return to === "archive" || layers.every(({ mediaType }) => isForRegistries(mediaType));
}

function isForRegistries(mediaType: string): boolean {
  return mediaType === "" || mediaType.startsWith("application/vnd.oci.") || mediaType.endsWith(".gzip");
}

/** Returns the stored layer blobs of all images. */
export function blobsByDiffId(storage: ImageStorage): ReadonlyMap<string, Descriptor> {
  const here = new Map<string, Descriptor>();
  for (const other of storage.images.values()) {
    for (const { config, layers } of other.roots) {
      if (config.digest !== other.id) continue;
      for (const [index, layer] of layers.entries()) {
        if (storage.content.has(layer.digest)) here.set(other.document.diffIds[index] ?? "", layer);
      }
    }
  }
  return here;
}

/**
 * Assembles a root from other images' blobs for the same layers. The image keeps its ID but gets a different digest.
 */
async function borrowed(
  storage: ImageStorage,
  image: StoredImage,
  signal: AbortSignal,
): Promise<ImageRoot | undefined> {
  const here = blobsByDiffId(storage);
  const layers = image.document.diffIds.flatMap((diffId) => here.get(diffId) ?? []);
  if (layers.length < image.document.diffIds.length) return undefined;
  return formOf(storage, { config: await storage.content.keep([image.configBytes], signal), layers }, signal);
}

/** Returns a root with the same layers, compressed. */
async function compressed(storage: ImageStorage, root: ImageRoot, signal: AbortSignal): Promise<ImageRoot> {
  const recompressed = new Map<string, Descriptor>();
  for (const { digest, mediaType } of root.layers) {
    if (recompressed.has(digest) || isForRegistries(mediaType)) continue;
    const plain = decompress(storage.content.read(digest, { from: 0 }, signal));
    recompressed.set(digest, { mediaType: GZIP, ...(await storage.content.keep(gzip(plain), signal)) });
  }
  const layers = root.layers.map((layer) => recompressed.get(layer.digest) ?? layer);
  return formOf(storage, { config: root.config, layers }, signal);
}

/** Repacks the layers from their unpacked directories and creates a config that lists them. */
async function packed(storage: ImageStorage, image: StoredImage, signal: AbortSignal): Promise<ImageRoot> {
  return storage.pinned(async (pins) => {
    pins.layers(image.layers);
    const layers: Descriptor[] = [];
    const diffIds: string[] = [];
    for (const [index, chainId] of image.layers.entries()) {
      const file = storage.temporary();
      try {
        diffIds.push(await storage.layers.pack({ chainId, parentId: image.layers[index - 1] }, file, signal));
        layers.push({ mediaType: GZIP, ...(await storage.content.keep(gzip(createReadStream(file)), signal)) });
      } finally {
        await removeTree(file);
      }
    }
    const document = record(parseJson(image.configBytes, "the image config"), "the image config");
    const rootfs = { type: "layers", diff_ids: diffIds };
    const config = await storage.content.keep([Buffer.from(JSON.stringify({ ...document, rootfs }))], signal);
    return formOf(storage, { config, layers }, signal);
  });
}

async function formOf(
  storage: ImageStorage,
  of: { readonly config: Pick<Descriptor, "digest" | "sizeBytes">; readonly layers: readonly Descriptor[] },
  signal: AbortSignal,
): Promise<ImageRoot> {
  const { config, documents, layers } = synthesizeManifest(of.config, of.layers);
  await storage.content.keep(
    documents.map(({ bytes }) => bytes),
    signal,
  );
  const manifests = documents.map(({ descriptor }) => descriptor);
  return { manifests, config, layers, beside: [], repositories: [], isInRegistry: false };
}
