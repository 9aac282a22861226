// A stored image as the API shows it.

import { Image } from "../../../proto/gen/local.ts";
import { familiarRepository, parseImageReference } from "../../../proto/model/image/reference.ts";
import type { StoredImage } from "./image-index.ts";
import { digestOf } from "./image-metadata.ts";
import type { ImageStorage } from "./image-storage.ts";

export function describeImage(storage: ImageStorage, image: StoredImage, containers: number): Image {
  const { document } = image;
  const createdAtMs = Date.parse(document.created);
  return Image.create({
    id: image.id,
    tags: image.tags,
    createdAtMs: Number.isFinite(createdAtMs) ? createdAtMs : 0,
    sizeBytes: sizeOf(storage, image),
    architecture: document.architecture,
    os: document.os,
    layers: document.diffIds,
    configJson: image.configBytes,
    containers,
    labels: { ...document.config.Labels },
    repoDigests: repoDigests(image),
    digest: digestOf(image),
    lastUsedAtMs: storage.lastUsedAtMs(image),
  });
}

export function sizeOf(storage: ImageStorage, { layers }: StoredImage): number {
  return layers.reduce((sum, chainId) => sum + storage.layers.sizeBytes(chainId), 0);
}

export function repoDigests({ roots }: StoredImage): readonly string[] {
  return roots.flatMap(({ manifests, repositories }) =>
    repositories.map((name) => `${familiarRepository(parseImageReference(name))}@${manifests[0]?.digest}`),
  );
}

export function newestFirst(one: Image, other: Image): number {
  return other.createdAtMs - one.createdAtMs || (one.id < other.id ? -1 : 1);
}
