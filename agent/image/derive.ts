// Derives an image from another by adding one layer, a new config and a history entry. Independent of containers.

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { removeTree } from "../../native/index.ts";
import { wrapDiskFullError } from "../../proto/base/disk-full.ts";
import { synthesizeManifest } from "./archive/images.ts";
import { spool } from "./archive/archive.ts";
import type { Descriptor } from "./content.ts";
import { type ImageRunConfig, parseJson, record, sha256 } from "./image-config.ts";
import type { StoredImage } from "./store/image-index.ts";
import { namedRoots } from "./store/image-metadata.ts";
import type { ImageStorage } from "./store/image-storage.ts";
import type { ImageIngester } from "./store/ingest.ts";
import { localOrigin } from "./transfer/local-origin.ts";
import { requireImage, parseNewTag } from "./store/naming.ts";
import { ProgressFeed } from "./transfer/progress-feed.ts";

export const TAR_LAYER_TYPE = "application/vnd.docker.image.rootfs.diff.tar";

export interface Derivation {
  readonly baseId: string;
  /** An uncompressed tar with whiteouts. */
  readonly layer: AsyncIterable<Uint8Array>;
  /** Replaces the base image's config. */
  readonly config: ImageRunConfig;
  /** For example "web:1". If empty, the image is untagged. */
  readonly reference: string;
  readonly createdBy: string;
  readonly author: string;
  readonly comment: string;
}

/** Returns the new image's ID. */
export async function deriveImage(
  { intake, storage }: { readonly storage: ImageStorage; readonly intake: ImageIngester },
  step: Derivation,
  signal: AbortSignal,
): Promise<string> {
  const tags = step.reference === "" ? [] : [parseNewTag(step.reference)];
  const base = requireImage(storage.images, step.baseId).image;
  const path = storage.temporary();
  try {
    return await storage.pinned(async (pins) => {
      pins.layers(base.layers);
      const hash = createHash("sha256");
      const sizeBytes = await spool(step.layer, { path, onBytes: (bytes) => void hash.update(bytes) }, signal);
      const digest = `sha256:${hash.digest("hex")}`;
      const config = documentOf(base, {
        ...step,
        diffId: digest,
        created: new Date(storage.clock.now()).toISOString(),
      });
      const layers = [...layersOf(base, storage), { mediaType: TAR_LAYER_TYPE, digest, sizeBytes }];
      const chosen = synthesizeManifest({ digest: sha256(config), sizeBytes: config.length }, layers);
      const origins = [localOrigin((wanted) => (wanted === digest ? createReadStream(path) : [config]))];
      const arrival = { chosen, beside: [], origins, tags, repositories: [], feed: new ProgressFeed() };
      return (await intake.arrive({ ...arrival, from: "here", lacksBase: true }, signal)).id;
    });
  } catch (error) {
    throw wrapDiskFullError(error, storage.dir);
  } finally {
    await removeTree(path);
  }
}

function documentOf(
  base: StoredImage,
  step: Derivation & { readonly diffId: string; readonly created: string },
): Buffer {
  const what = "the image config";
  const { history, variant } = record(parseJson(base.configBytes, what), what);
  const { architecture, diffIds, os } = base.document;
  const metadata = { created: step.created, author: step.author || undefined, comment: step.comment || undefined };
  // History entries are matched to layers by position.
  const before: readonly unknown[] = Array.isArray(history) && history.length > 0 ? history : diffIds.map(() => ({}));
  const rootfs = { type: "layers", diff_ids: [...diffIds, step.diffId] };
  const lines = [...before, { ...metadata, created_by: step.createdBy }];
  return Buffer.from(
    JSON.stringify({ architecture, variant, os, ...metadata, config: step.config, rootfs, history: lines }),
  );
}

/**
 * Returns the layers as they were received, so that a peer with the base image needs only the new layer. Missing blobs
 * are repacked when the image is sent (sendable.ts).
 */
export function layersOf(base: StoredImage, { content }: ImageStorage): readonly Descriptor[] {
  const forms = namedRoots(base)
    .filter(({ config }) => config.digest === base.id)
    .map(({ layers }) => layers);
  const layers = forms.findLast((form) => form.every(({ digest }) => content.has(digest))) ?? forms[0];
  if (layers === undefined)
    return base.document.diffIds.map((digest) => ({
      mediaType: TAR_LAYER_TYPE,
      digest,
      sizeBytes: content.sizeBytes(digest),
    }));
  return layers.map(asDockerLayer);
}

/** Uses the media types of Docker's manifests, which have none for zstd. */
export function asDockerLayer(layer: Descriptor): Descriptor {
  return { ...layer, mediaType: layer.mediaType.endsWith("gzip") ? `${TAR_LAYER_TYPE}.gzip` : TAR_LAYER_TYPE };
}
