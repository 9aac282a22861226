// Holds a container's files for a copy. The volumes are held under a separate ID, so that they stay mounted if the
// container exits.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { WRITABLE_LAYER_DIRS } from "../../container/files.ts";
import { bindsDockerSocket } from "../../container/node-names.ts";
import { withVolumes } from "../../container/volumes.ts";
import { type EngineDeps, longId } from "../deps.ts";
import type { ContainerView, HeldContainer } from "../types.ts";

export async function holdFiles(
  deps: EngineDeps,
  { config, dir, id: title, imageId }: ContainerView,
  signal: AbortSignal,
): Promise<Omit<HeldContainer, "running">> {
  const { random, volumes } = deps;
  const image = await deps.image(imageId);
  for (const part of WRITABLE_LAYER_DIRS) await mkdir(join(dir, part), { recursive: true, mode: 0o755 });
  const id = longId(random);
  const release = (): Promise<void> => volumes.forget(id, deps.signal);
  volumes.keep({ containerId: id, task: title, volumes: [], hasEnded: true });
  // Accessing a volume that the user has emptied must not populate it again.
  const mounts = config.container.mounts
    .filter((mount) => !bindsDockerSocket(mount))
    .map((mount) => ({ ...mount, volumeNoCopy: true }));
  try {
    const { spec } = await withVolumes(
      { id, title, spec: { ...config.container, mounts } },
      { image, volumes },
      signal,
    );
    return { dir, image, mounts: spec.mounts, release };
  } catch (error) {
    await release();
    throw error;
  }
}
