// The volumes of a container: those that its service mounts, and one of its own for each VOLUME of the image that no volume covers. What it
// holds them by is agent/volume's; for the rest of the making they are folders of this machine.

import { posix } from "node:path";
import { SwarmError } from "../../proto/base/errors.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { IMAGE_VOLUMES_MAX, uncoveredPaths } from "../../proto/model/image-volumes.ts";
import { ANONYMOUS_LABEL, type VolumeUse, ownName } from "../volume/local.ts";
import type { ContainerImage, ContainerVolumes } from "./parts.ts";
import type { ContainerRequest } from "./request.ts";
import type { ImageConfig } from "./spec-process.ts";

/** The request with a folder in place of each volume, readied and held until the container gives it back. */
export async function withVolumes<Request extends Pick<ContainerRequest, "id" | "requiredVolumes" | "spec" | "title">>(
  request: Request,
  { image, volumes }: { readonly image: ContainerImage; readonly volumes: ContainerVolumes },
  signal: AbortSignal,
): Promise<Request> {
  const { id, requiredVolumes: required, spec, title } = request;
  const asked = spec.mounts;
  const mounts = [...asked, ...imageVolumes(asked, Object.keys(image.config.config?.Volumes ?? {}))];
  const ofVolumes = mounts.filter(({ type }) => type === Mount_Type.VOLUME);
  const uses = ofVolumes.map((mount) => useOf(mount, image));
  const folders = await volumes.hold({ containerId: id, task: title, uses, required }, signal);
  const withFolders = mounts.map((mount) => {
    const folder = folders[ofVolumes.indexOf(mount)];
    return folder === undefined ? mount : folderMount(mount, folder);
  });
  return { ...request, spec: { ...spec, mounts: withFolders } };
}

/** All mounts of a container, its image's too, each volume with the name that it has. */
export function namedMounts(id: string, asked: readonly Mount[], image: ImageConfig): readonly Mount[] {
  return [...asked, ...imageVolumes(asked, Object.keys(image.Volumes ?? {}))].map((mount) => {
    if (mount.type !== Mount_Type.VOLUME || mount.source !== "") return mount;
    return {
      ...mount,
      source: ownName(id, mount.target),
      volumeLabels: { ...mount.volumeLabels, [ANONYMOUS_LABEL]: "" },
    };
  });
}

/**
 * Mounts for the paths that the image wants to keep apart from its root. One that lies in a volume of the service is kept there: a volume of
 * the container's own would hide it, and go with the container.
 */
export function imageVolumes(asked: readonly Mount[], paths: readonly string[]): readonly Mount[] {
  if (paths.length > IMAGE_VOLUMES_MAX)
    throw new SwarmError("InvalidArgument", `the image has ${paths.length} volumes; ${IMAGE_VOLUMES_MAX} are allowed`);
  return uncoveredPaths(asked, paths).map((target) => ({ ...Mount.create(), type: Mount_Type.VOLUME, target }));
}

function useOf(mount: Mount, { layers }: ContainerImage): VolumeUse {
  const { source: name, target, volumeDriver: driver, volumeLabels: labels, volumeOptions: options } = mount;
  const isFilled = !mount.volumeNoCopy && mount.volumeSubpath === "";
  return {
    name,
    target,
    driver,
    labels,
    options,
    image: isFilled ? { layers, path: posix.resolve(target) } : undefined,
  };
}

function folderMount({ readOnly, target, volumeSubpath }: Mount, source: string): Mount {
  return { ...Mount.create(), type: Mount_Type.VOLUME, source, target, readOnly, volumeSubpath };
}
