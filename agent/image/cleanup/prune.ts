// Selects the images that `image prune` removes, following Docker's rules. Pure.

import type { Images, StoredImage } from "../store/image-index.ts";
import type { PruneOptions } from "../store/api.ts";

export function prunable(
  images: Images,
  options: PruneOptions & { readonly containers: (id: string) => number },
): readonly StoredImage[] {
  return [...images.values()].filter(
    (image) =>
      options.containers(image.id) === 0 &&
      (options.all || image.tags.length === 0) &&
      (options.until === undefined || isOlder(image, options.until)) &&
      (options.matchesLabels?.(image.document.config.Labels ?? {}) ?? true),
  );
}

/** An image without a creation time counts as older than any cutoff. */
function isOlder({ document }: StoredImage, untilMs: number): boolean {
  const createdAtMs = Date.parse(document.created);
  return !Number.isFinite(createdAtMs) || createdAtMs < untilMs;
}
