// The images of a standalone container: its own and those that it mounts. All are resolved to IDs at creation, and are
// in use until it is removed.

import { type Mount, MountedImage } from "../../../proto/gen/specs.ts";
import type { ContainerImage } from "../../container/deps.ts";
import { isImageMount, withMountedImages } from "../../container/image-mounts.ts";
import type { EngineDeps } from "../deps.ts";
import type { Stored } from "./records.ts";

type Images = Pick<Stored, "config" | "imageId">;

/** Rejects with NotFound if an image is not on this node. */
export async function withImageIds(deps: EngineDeps, mounts: readonly Mount[]): Promise<readonly Mount[]> {
  const resolved = async (mount: Mount): Promise<Mount> => {
    const { id } = await findImage(deps, mount);
    return { ...mount, image: MountedImage.create({ subpath: mount.image?.subpath ?? "", digest: id }) };
  };
  return Promise.all(mounts.map(async (mount) => (isImageMount(mount) ? resolved(mount) : mount)));
}

export async function imagesOf(deps: EngineDeps, { config, imageId }: Images): Promise<ContainerImage> {
  return withMountedImages(await deps.image(imageId), config.container.mounts, (mount) => findImage(deps, mount));
}

export function countImages({ directory }: EngineDeps, { config, imageId }: Images, change: 1 | -1): void {
  const mounted = config.container.mounts.flatMap(({ image }) => image?.digest ?? []);
  for (const id of new Set([imageId, ...mounted])) directory.countImage(id, change);
}

function findImage(deps: EngineDeps, { image, source }: Mount): Promise<ContainerImage> {
  return deps.image(image?.digest || source);
}
