// Selects the images and tags that `image prune` removes, following Docker's rules, and the builds that are
// spared or removed without it. Pure.

import { filesStackOf } from "../../../proto/model/image/project-files.ts";
import type { Images, StoredImage } from "../store/image-index.ts";
import type { PruneOptions } from "../store/api.ts";

type Options = PruneOptions & { readonly containers: (id: string) => number };

/** Covers the stack's other builds, and a question that waits for its answer. */
const DEPLOY_MS = 3_600_000;

/** Whether it is a build for a deploy, or may be a copy of one, that no user has made their own. */
export function mayBeBuild({ document, mark, roots }: StoredImage): boolean {
  return mark !== undefined && !roots.some(({ isInRegistry }) => isInRegistry) && filesStackOf(document) === undefined;
}

/** Whether it was built for a deploy that may still be coming. */
export function awaitsDeploy({ cameAtMs, mark }: StoredImage, nowMs: number): boolean {
  return mark?.isBuild === true && mark.deployedIn === undefined && nowMs - cameAtMs < DEPLOY_MS;
}

export function prunable(images: Images, options: Options): readonly StoredImage[] {
  return [...images.values()].filter((image) => options.containers(image.id) === 0 && isSelected(image, options));
}

/** The images that stay because they are in use, but may have spare tags. */
export function usedWithSeveralTags(images: Images, options: Options): readonly StoredImage[] {
  return [...images.values()].filter(
    (image) => image.tags.length > 1 && options.containers(image.id) > 0 && isSelected(image, options),
  );
}

/** The tags that are not in `named`. If that would be all, the last in alphabetical order stays. */
export function spareTags({ tags }: StoredImage, named: ReadonlySet<string | undefined>): readonly string[] {
  return tags
    .filter((tag) => !named.has(tag))
    .sort()
    .slice(0, tags.length - 1);
}

function isSelected(image: StoredImage, { all, matchesLabels, until }: PruneOptions): boolean {
  return (
    (all || image.tags.length === 0) &&
    (until === undefined || isOlder(image, until)) &&
    (matchesLabels?.(image.document.config.Labels ?? {}) ?? true)
  );
}

/** An image without a creation time counts as older than any cutoff. */
function isOlder({ document }: StoredImage, untilMs: number): boolean {
  const createdAtMs = Date.parse(document.created);
  return !Number.isFinite(createdAtMs) || createdAtMs < untilMs;
}
