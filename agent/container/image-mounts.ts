// Finds the images of a container's image mounts. They are in use for as long as the container's own image is.

import { join } from "node:path";
import { defined } from "../../proto/base/assert.ts";
import { type Mount, Mount_Type } from "../../proto/gen/specs.ts";
import type { ContainerImage } from "./deps.ts";
import type { ResolvedMount } from "./spec/mounts.ts";

/** The shim mounts each image here for a moment, in the container's mount namespace. */
const MOUNT_POINT = "image";

/** Adds the images of the image mounts to a container's own. */
export async function withMountedImages(
  image: ContainerImage,
  mounts: readonly Mount[],
  find: (mount: Mount) => Promise<ContainerImage>,
): Promise<ContainerImage> {
  const mounted: ContainerImage[] = [];
  for (const mount of mounts.filter(isImageMount)) mounted.push(await find(mount));
  return mounted.length === 0 ? image : { ...image, mounted };
}

export function imageIdsOf({ id, mounted = [], seeds }: ContainerImage): readonly string[] {
  return [id, ...[...mounted, ...(seeds?.values() ?? [])].map((image) => image.id)];
}

/** Gives each image mount its layers. `dir` is the container's directory. */
export function withLayers(
  mounts: readonly Mount[],
  { dir, image }: { readonly dir: string; readonly image: ContainerImage },
): readonly ResolvedMount[] {
  const ofImages = mounts.filter(isImageMount);
  return mounts.map((mount) => {
    if (!isImageMount(mount)) return mount;
    const { layers } = defined(image.mounted?.[ofImages.indexOf(mount)], "the image of an image mount");
    return { ...mount, source: join(dir, MOUNT_POINT), layers };
  });
}

export function isImageMount({ type }: Mount): boolean {
  return type === Mount_Type.IMAGE;
}
