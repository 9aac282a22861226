// The tags that a node reports to the leader, so that other managers know which tags refer to local images.

import type { InventoryTag } from "../../../proto/gen/blobs.ts";
import { digestOf } from "../store/image-metadata.ts";
import type { StoredImage } from "../store/image-index.ts";
import { ownedTagsOf } from "../store/naming.ts";

/** The leader rejects longer values. */
const PLATFORM_LENGTH_MAX = 64;

export function inventoryTagsOf(image: StoredImage, sizeBytes: number): readonly InventoryTag[] {
  const { document, roots } = image;
  const digest = digestOf(image);
  if (digest === "") return [];
  const isIndex = (roots[0]?.manifests.length ?? 0) > 1;
  const common = {
    digest,
    sizeBytes,
    imageId: image.id,
    createdAtMs: Date.parse(document.created) || 0,
    os: isIndex ? "" : document.os.slice(0, PLATFORM_LENGTH_MAX),
    architecture: isIndex ? "" : document.architecture.slice(0, PLATFORM_LENGTH_MAX),
  };
  return ownedTagsOf(image).map((owned) => ({
    ...common,
    ...owned,
    taggedAtMs: image.taggedAtMs?.[owned.tag],
    ...(owned.isLocal && image.inheritedTags?.includes(owned.tag) === true && { isInherited: true }),
  }));
}
