// Removes the images that a stack built, after its expiry or a deployer's `image rm`. One stays if it has another tag, a
// registry has it, or something uses it.

import { unavailable } from "../../../proto/base/errors.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { BuiltImage } from "../../../proto/gen/volume-jobs.ts";
import { tagOfImage } from "../../../proto/model/image/reference.ts";
import type { StoredImage } from "../store/image-index.ts";
import { findImage, imagesByDigest } from "../store/naming.ts";
import type { CleanerOptions } from "./cleaner.ts";
import { type ClusterNeeds, heldImage } from "./service-images.ts";

interface BuiltImagesDeps extends Pick<CleanerOptions, "inUse" | "named" | "storage"> {
  readonly needed: ClusterNeeds;
}

const RETRY = { delay: 1_000, attemptsMax: 600 };
/** A task's container is removed shortly after the task. */
const LINGER_MS = 3_000;

export async function removeBuiltImages(
  { inUse, named, needed, storage }: BuiltImagesDeps,
  built: readonly BuiltImage[],
  signal: AbortSignal,
): Promise<void> {
  const { clock } = storage;
  const found = new Map(
    built.flatMap(({ digest }) => imagesByDigest(storage.images, digest)).map((each) => [each.id, each]),
  );
  const ownTags = new Set(built.map(({ tag }) => tag));
  let taskSeenMs = clock.monotonicMs();
  const needs = await retry({ ...RETRY, clock, signal }, async () => {
    const answer = await needed([...found.values()].map(heldImage), signal);
    if (answer === "unknown") throw unavailable("no manager is reachable to check which images services need");
    const held = [...found.keys()].filter((id) => inUse().has(id) && !answer.some((need) => need.id === id));
    if ([...named()].some((ref) => held.includes(findImage(storage.images, ref)?.image.id ?? "")))
      taskSeenMs = clock.monotonicMs();
    if (held.length > 0 && clock.monotonicMs() - taskSeenMs < LINGER_MS)
      throw unavailable("a task still uses an image");
    return answer;
  });
  for (const { image } of needs) ownTags.delete(tagOfImage(image.replace(/@.*/, "")) ?? "");
  const removed: StoredImage[] = [];
  await storage.change((images) => {
    const next = new Map(images);
    // An image that was built again in the meantime is for the next deploy.
    for (const image of images.values().filter(({ cameAtMs, id }) => found.get(id)?.cameAtMs === cameAtMs)) {
      const isNeeded = needs.some(({ id }) => id === image.id);
      if (!isNeeded && inUse().has(image.id)) continue;
      const tags = image.tags.filter((tag) => !ownTags.has(tag) || image.pulledTags.includes(tag));
      if (isNeeded || tags.length > 0 || image.roots.some(({ isInRegistry }) => isInRegistry))
        next.set(image.id, { ...image, tags });
      else if (next.delete(image.id)) removed.push(image);
    }
    return next;
  });
  await storage.discard(removed);
}
