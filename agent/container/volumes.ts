// Resolves a container's volumes to host directories: the requested ones, plus an anonymous volume for each image
// VOLUME that no mount covers. agent/volume tracks their use.

import { posix } from "node:path";
import { invalid } from "../../proto/base/errors.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { IMAGE_VOLUMES_MAX, uncoveredPaths } from "../../proto/model/image/volumes.ts";
import { SCRATCH_LABEL } from "../../proto/model/service/one-off.ts";
import { isPlugin } from "../../proto/model/volume/drivers.ts";
import { storedOptions } from "../../proto/model/volume/sized.ts";
import { ANONYMOUS_LABEL } from "../../proto/model/volume/volume.ts";
import { type VolumeUse, anonymousVolumeName } from "../volume/request.ts";
import type { ContainerImage, ContainerVolumes } from "./deps.ts";
import type { ContainerRequest } from "./request.ts";
import type { ResolvedMount } from "./spec/mounts.ts";
import type { ImageConfig } from "./spec/process.ts";
import { READ_ONLY_LABEL, followsImage, isKeepable } from "../../proto/model/volume/anonymous.ts";
import { fileVolumeLabels } from "../../proto/model/volume/bound-file.ts";
import { isWithin } from "../../proto/base/path.ts";
import { checkHostPaths } from "../volume/host-storage.ts";
import type { Origin } from "../volume/refill.ts";

/**
 * Returns the request with each volume replaced by its directory. The volumes are prepared, and held until the
 * container releases them.
 */
export async function withVolumes<
  Request extends Pick<
    ContainerRequest,
    | "expectedPaths"
    | "id"
    | "isOfBuild"
    | "isOneOff"
    | "isTrial"
    | "renewal"
    | "requiredVolumes"
    | "scratchDirs"
    | "spec"
    | "title"
  >,
>(
  request: Request,
  { image, volumes }: { readonly image: ContainerImage; readonly volumes: ContainerVolumes },
  signal: AbortSignal,
): Promise<Request> {
  const { id, isOneOff, requiredVolumes: required, spec, title } = request;
  if (request.expectedPaths !== undefined) await checkHostPaths(request.expectedPaths);
  const requested = spec.mounts;
  const declared = request.isOfBuild === true ? [] : Object.keys(image.config.config?.Volumes ?? {});
  const ofImage = imageVolumes(requested, declared);
  const mounts = isOneOff === true ? withoutStandIns(spec, ofImage) : [...requested, ...ofImage];
  const scratchDirOf = (mount: Mount): string | undefined =>
    request.scratchDirs?.get(mount.volumeLabels[SCRATCH_LABEL] ?? "");
  const ofVolumes = mounts.filter((mount) => mount.type === Mount_Type.VOLUME && scratchDirOf(mount) === undefined);
  const uses = ofVolumes.map((mount) => useOf(mount, image, { ...request, mounts }));
  const dirs = await volumes.hold({ containerId: id, task: title, isOneOff, uses, required }, signal);
  const withDirs = mounts.map((mount): ResolvedMount => {
    const dir = scratchDirOf(mount) ?? dirs[ofVolumes.indexOf(mount)];
    if (dir === undefined) return mount;
    const { o = "" } = volumes.optionsOf(mount.source) ?? mount.volumeOptions;
    return { ...dirMount(mount, dir), ...(/(?:^|,)r?bind(?:,|$)/.test(o) && { isHostDirectory: true }) };
  });
  return { ...request, spec: { ...spec, mounts: withDirs } };
}

/** A one-off command must not write to an anonymous volume in place of its service's data. */
function withoutStandIns({ labels, mounts }: ContainerRequest["spec"], ofImage: readonly Mount[]): readonly Mount[] {
  const guarded = mounts.filter(
    ({ readOnly, type }) => readOnly && (type === Mount_Type.VOLUME || type === Mount_Type.TMPFS),
  );
  const outside = ofImage.filter((mount) => !guarded.some(({ target }) => isWithin(mount.target, target)));
  return [...mounts, ...outside].map((mount) =>
    READ_ONLY_LABEL in labels && isKeepable(mount) ? { ...mount, readOnly: true } : mount,
  );
}

export function hasAnonymousVolume(
  volumes: ContainerVolumes,
  { containerId, target }: Readonly<Record<"containerId" | "target", string>>,
): boolean {
  return volumes.optionsOf(anonymousVolumeName(containerId, target)) !== undefined;
}

/** A mount that names no driver uses that of the existing volume. */
export function isOnPlugin({ source, type, volumeDriver }: Mount, volumes: ContainerVolumes): boolean {
  return type === Mount_Type.VOLUME && isPlugin(volumeDriver || (volumes.driverOf(source) ?? ""));
}

/** Returns all mounts, including the image's volumes, with generated names for anonymous volumes. */
export function namedMounts(id: string, requested: readonly Mount[], image: ImageConfig): readonly Mount[] {
  return [...requested, ...imageVolumes(requested, Object.keys(image.Volumes ?? {}))].map((mount) => {
    if (mount.type !== Mount_Type.VOLUME || mount.source !== "") return mount;
    return {
      ...mount,
      source: anonymousVolumeName(id, mount.target),
      volumeLabels: { ...mount.volumeLabels, [ANONYMOUS_LABEL]: "" },
    };
  });
}

/**
 * Returns mounts for the image's VOLUME paths. A path inside a requested volume is skipped, because an anonymous volume
 * would hide its data and be removed with the container.
 */
export function imageVolumes(requested: readonly Mount[], paths: readonly string[]): readonly Mount[] {
  if (paths.length > IMAGE_VOLUMES_MAX)
    throw invalid(`the image has ${paths.length} volumes; the limit is ${IMAGE_VOLUMES_MAX}`);
  return uncoveredPaths(requested, paths).map((target) => ({ ...Mount.create(), type: Mount_Type.VOLUME, target }));
}

/** The image's files for the volume at `target`, in a container with these mounts. */
export function originOf(
  { id, layers }: ContainerImage,
  { mounts, target }: { readonly mounts: readonly Mount[]; readonly target: string },
): Origin {
  return { imageId: id, layers, path: posix.resolve(target), targets: mounts.map((mount) => mount.target) };
}

function useOf(
  mount: Mount,
  image: ContainerImage,
  {
    isOneOff,
    isTrial,
    mounts,
    renewal,
  }: Pick<ContainerRequest, "isOneOff" | "isTrial" | "renewal"> & { readonly mounts: readonly Mount[] },
): VolumeUse {
  const { layers, seeds } = image;
  const { source: name, target, volumeDriver: driver, volumeOptions: options } = mount;
  const { volumeSeed: seed } = mount;
  const isFilled = !mount.volumeNoCopy && seed === undefined;
  // A one-off command may have another image than the service that owns the volume.
  const follows = followsImage(mount) && isOneOff !== true;
  return {
    name,
    target,
    readOnly: mount.readOnly,
    driver,
    labels: fileVolumeLabels(mount),
    options: isPlugin(driver) ? options : storedOptions(options),
    subpath: mount.volumeSubpath,
    stack: mount.volumeStack,
    createsSubpath: mount.volumeCreateSubpath,
    seed: seed && { ...seed, layers: seeds?.get(seed.digest)?.layers },
    change: mount.filesChange,
    image: isFilled ? { layers, path: posix.resolve(target) } : undefined,
    origin: follows
      ? { ...originOf(image, { mounts, target }), isTrial, renewal, isInherited: mount.volumeSingleCopy }
      : undefined,
  };
}

function dirMount({ readOnly, target, volumeSubpath }: Mount, source: string): Mount {
  return { ...Mount.create(), type: Mount_Type.VOLUME, source, target, readOnly, volumeSubpath };
}
