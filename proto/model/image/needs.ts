// Matches the images that services reference against a node's images, by the same rules as when a task starts.

import type { HeldImage, NeededImage } from "../../gen/blobs.ts";
import type { ServiceImage } from "./mounted-images.ts";
import { tagOfImage } from "./reference.ts";
import { imageDigestOf } from "./service-image.ts";

export interface ImageNeed {
  /** The service's name. */
  readonly service: string;
  readonly container: ServiceImage;
  readonly stack?: string | undefined;
  readonly forRollback: boolean;
}

const ID_PREFIX = /^(?:sha256:)?([0-9a-f]{1,64})$/;

/** Returns one entry per image and reference. A current need takes precedence over a rollback's. */
export function matchNeeds(needs: Iterable<ImageNeed>, images: readonly HeldImage[]): readonly NeededImage[] {
  const byDigest = Map.groupBy(
    images.flatMap((image) => image.digests.map((digest) => ({ digest, image }))),
    ({ digest }) => digest,
  );
  const byTag = new Map(images.flatMap((image) => image.tags.map((tag) => [tag, image] as const)));
  const byName = (name: string): readonly HeldImage[] => {
    const tagged = byTag.get(tagOfImage(name) ?? "");
    if (tagged !== undefined) return [tagged];
    const prefix = ID_PREFIX.exec(name)?.[1];
    if (prefix === undefined) return [];
    return images.filter(
      ({ id, digests }) => id.startsWith(`sha256:${prefix}`) || digests.includes(`sha256:${prefix}`),
    );
  };
  const found = new Map<string, NeededImage>();
  for (const { container, forRollback, service } of needs) {
    const { image } = container;
    const pinned = imageDigestOf(container);
    const exact = byDigest.get(pinned ?? "")?.map((entry) => entry.image);
    // An image that was loaded before digests were recorded is found by its name, even by a pinned service.
    const matches = exact ?? byName(image).filter(({ digests }) => pinned === undefined || digests.length === 0);
    const digest = exact === undefined ? "" : (pinned ?? "");
    for (const { id } of matches) {
      const key = `${id} ${image} ${digest}`;
      const known = found.get(key);
      if (known === undefined || (known.forRollback && !forRollback))
        found.set(key, { id, service, image, digest, forRollback });
    }
  }
  return [...found.values()];
}
