// Carries out `image prune`, without the images that the cluster needs or that a deploy is about to use.

import { tagOfImage } from "../../../proto/model/image/reference.ts";
import type { PruneOptions, Pruned, StoreUsage } from "../store/api.ts";
import { repoDigests } from "../store/describe.ts";
import type { StoredImage } from "../store/image-index.ts";
import type { ImageStorage } from "../store/image-storage.ts";
import { planRemoval } from "../store/naming.ts";
import { awaitsDeploy, prunable, spareTags, usedWithSeveralTags } from "./prune.ts";
import type { RegistryCheck } from "./registry-check.ts";
import { type ServiceImages, keptText } from "./service-images.ts";

export interface PruneDeps {
  readonly storage: ImageStorage;
  readonly services: ServiceImages;
  readonly registries: RegistryCheck;
  readonly inUse: () => ReadonlyMap<string, number>;
  readonly namedByContainers?: (() => Iterable<string>) | undefined;
  readonly usage: () => Promise<StoreUsage>;
}

export async function pruneImages(deps: PruneDeps, options: PruneOptions, signal: AbortSignal): Promise<Pruned> {
  const { inUse, registries, services, storage, usage } = deps;
  signal.throwIfAborted();
  const containers = (id: string): number => inUse().get(id) ?? 0;
  const isFresh = (image: StoredImage): boolean => awaitsDeploy(image, storage.clock.now());
  const candidates = prunable(storage.images, { ...options, containers });
  const kept = new Map([
    ...candidates
      .filter(isFresh)
      .map((image) => [image.id, keptText(image, "its deploy may still be coming")] as const),
    ...(await services.irreplaceable(candidates, registries, signal)),
  ]);
  // An image that was added, tagged or built again in the meantime was not checked.
  const checked = new Map(candidates.filter(({ id }) => !kept.has(id)).map(({ id, tags }) => [id, tags]));
  const isChecked = ({ id, tags }: StoredImage): boolean =>
    checked.has(id) && tags.every((tag) => checked.get(id)?.includes(tag));
  const before = await usage();
  let pruned: readonly StoredImage[] = [];
  await storage.change((images) => {
    pruned = prunable(images, { ...options, containers }).filter((image) => isChecked(image) && !isFresh(image));
    const ids = new Set(pruned.map(({ id }) => id));
    return ids.size === 0 ? images : new Map([...images].filter(([id]) => !ids.has(id)));
  });
  const layers = await storage.discard(pruned);
  const spare = await removeSpareTags(deps, usedWithSeveralTags(storage.images, { ...options, containers }), signal);
  const after = await usage();
  return {
    untagged: [...spare, ...pruned.flatMap((image) => [...image.tags, ...repoDigests(image)])],
    deleted: [...pruned.map(({ id }) => id), ...layers],
    freedBytes: Math.max(0, before.sizeBytes - after.sizeBytes),
    kept: [...kept.values()],
  };
}

async function removeSpareTags(
  { namedByContainers, services, storage }: PruneDeps,
  used: readonly StoredImage[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (used.length === 0) return [];
  const needed = await services.references(used, signal);
  const references = [...needed, ...(namedByContainers?.() ?? [])];
  const named = new Set(references.map((reference) => tagOfImage(reference.replace(/@.*/, ""))));
  let spare: readonly string[] = [];
  await storage.change((images) => {
    // An image that was tagged in the meantime was not checked.
    spare = used
      .filter(({ id, tags }) => String(images.get(id)?.tags) === String(tags))
      .flatMap((image) => spareTags(image, named));
    return spare.reduce((rest, ref) => planRemoval(rest, { ref, force: false, containers: () => 1 }).images, images);
  });
  return spare;
}
