// Computes the disk usage of images: their unpacked layers and original blobs, some of which are shared. Pure.

import { sum } from "../../../proto/base/arrays.ts";
import { contentOf } from "../store/image-metadata.ts";
import type { Images, StoredImage } from "../store/image-index.ts";
import type { StoreUsage } from "../store/api.ts";

export interface Sizes {
  readonly images: Images;
  /** The IDs of images that stay although no container uses them. */
  readonly retained: ReadonlySet<string>;
  /** Returns an unpacked layer's size, by chain ID. */
  readonly layerBytes: (chainId: string) => number;
  /** Returns a blob's size by digest, or 0 if it was removed. */
  readonly contentBytes: (digest: string) => number;
  readonly containers: (imageId: string) => number;
}

export function usageOf(sizes: Sizes): StoreUsage {
  const parts = new Map([...sizes.images.values()].map((image) => [image.id, partsOfImage(image, sizes)]));
  const having = new Map<string, { readonly bytes: number; readonly ids: string[] }>();
  for (const [id, own] of parts) {
    for (const [part, bytes] of own) {
      const known = having.get(part);
      if (known === undefined) having.set(part, { bytes, ids: [id] });
      else known.ids.push(id);
    }
  }
  const images = [...parts].map(([id, own]) => {
    const sizeBytes = sum(own.values());
    const shared = [...own].filter(([part]) => (having.get(part)?.ids.length ?? 0) > 1);
    const sharedBytes = sum(shared.map(([, bytes]) => bytes));
    return { id, sizeBytes, sharedBytes, uniqueBytes: sizeBytes - sharedBytes, containers: sizes.containers(id) };
  });
  const all = [...having.values()];
  return {
    images,
    sizeBytes: sum(all.map(({ bytes }) => bytes)),
    reclaimableBytes: sum(
      all
        .filter(({ ids }) => ids.every((id) => sizes.containers(id) === 0 && !sizes.retained.has(id)))
        .map(({ bytes }) => bytes),
    ),
  };
}

/** Returns the sizes of the image's layers and blobs. */
function partsOfImage(image: StoredImage, sizes: Sizes): ReadonlyMap<string, number> {
  const layers = image.layers.map((chainId) => [`layer ${chainId}`, sizes.layerBytes(chainId)] as const);
  const content = image.roots.flatMap(contentOf).map(({ digest }) => [digest, sizes.contentBytes(digest)] as const);
  return new Map([...layers, ...content]);
}
