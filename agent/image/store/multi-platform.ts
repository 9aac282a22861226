// Combines the images of one build under an index. One of them is stored as the image, and the others as content beside
// it, like those of a loaded multi-platform archive. Pure.

import { synthesizeManifest } from "../archive/images.ts";
import type { Descriptor } from "../content.ts";
import { sha256 } from "../image-config.ts";
import { DOCKER_INDEX } from "../manifest.ts";
import type { Platform } from "../platform.ts";
import { localOrigin } from "../transfer/local-origin.ts";
import type { IngestRequest } from "./ingest.ts";

export interface PlatformImage {
  readonly platform: Platform;
  readonly config: Uint8Array;
  readonly layers: readonly Descriptor[];
}

/** `own` is one of `images`. The layers must already be in the store. */
export function underIndex(
  images: readonly PlatformImage[],
  own: PlatformImage,
): Pick<IngestRequest, "beside" | "chosen" | "origins"> {
  const contents = new Map<string, Uint8Array>();
  const beside = new Map<string, Descriptor>();
  const manifests: object[] = [];
  for (const image of images) {
    const { config, documents, layers } = manifestFor(image);
    const { architecture, os, variant } = image.platform;
    contents.set(config.digest, image.config);
    for (const { bytes, descriptor } of documents) {
      const { digest, mediaType, sizeBytes: size } = descriptor;
      contents.set(digest, bytes);
      manifests.push({ mediaType, size, digest, platform: { architecture, os, variant: variant || undefined } });
      if (image !== own) for (const part of [descriptor, config, ...layers]) beside.set(part.digest, part);
    }
  }
  const bytes = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: DOCKER_INDEX, manifests }));
  const index = { bytes, descriptor: { mediaType: DOCKER_INDEX, digest: sha256(bytes), sizeBytes: bytes.length } };
  const chosen = manifestFor(own);
  for (const { digest } of chosen.layers) beside.delete(digest);
  return {
    chosen: { ...chosen, documents: [index, ...chosen.documents] },
    beside: [...beside.values()],
    origins: [localOrigin((digest) => [contents.get(digest) ?? new Uint8Array()])],
  };
}

export function manifestFor({ config, layers }: Omit<PlatformImage, "platform">): IngestRequest["chosen"] {
  return synthesizeManifest({ digest: sha256(config), sizeBytes: config.length }, layers);
}
