// Fetches the seeds that a task needs to create or update its volumes.

import { type ServiceImage, seedImageOf } from "../../proto/model/image/mounted-images.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { isPlaceholder } from "../../proto/model/volume/move.ts";
import type { ContainerImage, ContainerVolumes } from "../container/deps.ts";
import { isBoundFile } from "../../proto/model/volume/bound-file.ts";

export async function withSeeds(
  image: ContainerImage,
  { task, volumes }: { readonly task: NormalizedTask; readonly volumes: ContainerVolumes },
  provide: (seed: ServiceImage) => Promise<ContainerImage>,
): Promise<ContainerImage> {
  const seeds = new Map<string, ContainerImage>();
  // A move brings a placeholder's volumes.
  for (const mount of isPlaceholder(task) ? [] : task.spec.container.mounts) {
    const { volumeSeed } = mount;
    if (volumeSeed !== undefined && (isBoundFile(mount) || volumes.needsSeed(mount)))
      seeds.set(volumeSeed.digest, await provide(seedImageOf(volumeSeed)));
  }
  return seeds.size === 0 ? image : { ...image, seeds };
}
