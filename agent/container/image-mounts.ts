// Finds the images of a container's image mounts. They are in use for as long as the container's own image is.

import { readdir } from "node:fs/promises";
import { basename, join } from "node:path";
import type { RuntimeSpec } from "../../native/index.ts";
import { defined } from "../../proto/base/assert.ts";
import { unlessMissing } from "../../proto/base/disk.ts";
import { type Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { isPrivateCopy } from "../../proto/model/image/project-files.ts";
import { declaredCopy } from "../../proto/model/volume/kept-copies.ts";
import type { ContainerImage } from "./deps.ts";
import type { ResolvedMount } from "./spec/mounts.ts";
import { PRIVATE_COPIES_DIR } from "./files.ts";

/** The shim first mounts each image on a directory with this prefix, in the container's mount namespace. */
const MOUNT_POINT = "image";

/** Adds the images of the image mounts to a container's own. */
export async function withMountedImages(
  image: ContainerImage,
  mounts: readonly Mount[],
  find: (mount: Mount) => Promise<ContainerImage>,
): Promise<ContainerImage> {
  const finding = mounts.filter(isImageMount).map((mount) => find(mount));
  // No fetch may go on after a failure has been reported.
  await Promise.allSettled(finding);
  const mounted = await Promise.all(finding);
  return mounted.length === 0 ? image : { ...image, mounted };
}

export function imageIdsOf({ id, mounted = [], seeds }: ContainerImage): readonly string[] {
  return [id, ...[...mounted, ...(seeds?.values() ?? [])].map((image) => image.id)];
}

/** Gives each image mount its layers. `dir` is the container's directory, and `requested` are its unresolved mounts. */
export function withLayers(
  mounts: readonly Mount[],
  {
    dir,
    image,
    requested = mounts,
  }: { readonly dir: string; readonly image: ContainerImage; readonly requested?: readonly Mount[] },
): readonly ResolvedMount[] {
  const ofImages = mounts.filter(isImageMount);
  return mounts.map((mount) => {
    if (!isImageMount(mount)) return mount;
    const index = ofImages.indexOf(mount);
    const { layers } = defined(image.mounted?.[index], "the image of an image mount");
    const writableDir = isPrivateCopy(mount) ? privateCopyDir(dir, { mount, mounts: requested }) : undefined;
    return { ...mount, source: join(dir, `${MOUNT_POINT}-${index}`), layers, writableDir };
  });
}

/** It stays the same when the leader gives this or another copy a volume. */
export function privateCopyDir(
  dir: string,
  { mount, mounts }: { readonly mount: Mount; readonly mounts: readonly Mount[] },
): string {
  const ofImages = mounts.map(declaredCopy).filter(isImageMount);
  return join(dir, PRIVATE_COPIES_DIR, String(ofImages.findIndex(({ target }) => target === mount.target)));
}

/** The directories of a container's cloned images. Private copies are not among them, because they may hold data. */
export async function clonedImageDirs(dir: string): Promise<readonly string[]> {
  const names = (await readdir(join(dir, PRIVATE_COPIES_DIR)).catch(unlessMissing)) ?? [];
  return names.filter((name) => name.startsWith(MOUNT_POINT)).map((name) => join(dir, PRIVATE_COPIES_DIR, name));
}

/**
 * On btrfs and vfs, an image mount binds the stored image itself. A container that could remount it as writable gets
 * a clone instead.
 */
export function withClonedImages(spec: RuntimeSpec, dir: string): RuntimeSpec {
  if (spec.process.capabilities?.bounding.includes("CAP_SYS_ADMIN") === false) return spec;
  const mounts = spec.mounts.map((mount) =>
    mount.layers === undefined || mount.source === undefined
      ? mount
      : { writableDir: join(dir, PRIVATE_COPIES_DIR, basename(mount.source)), ...mount },
  );
  return { ...spec, mounts };
}

export function isImageMount({ type }: Mount): boolean {
  return type === Mount_Type.IMAGE;
}
