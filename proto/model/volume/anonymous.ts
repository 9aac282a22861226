// Keeps a service's anonymous volumes, including its image's, for the next task of their slot. Only a node is sure to
// know an image, so it reports them. The leader then names each in a labeled mount of the service and its task, and the
// node renames the volume. From then on it is an ordinary volume with a home.
// Invariant: these mounts are not part of what the user wrote, so gaining or losing one replaces no task.

import { cleanPath } from "../../base/path.ts";
import { type Mount, Mount_Type, type ServiceSpec } from "../../gen/specs.ts";
import { uncoveredPaths } from "../image/volumes.ts";
import { isTemplate } from "../task/template.ts";
import { STACK_LABEL } from "../service/stack.ts";
import { isPlugin } from "./drivers.ts";
import { isKeptCopy } from "./bound-file.ts";
import { declaredCopy, isKeepableCopy, withKeptCopies } from "./kept-copies.ts";
import { isKeptAnonymous } from "./project-volumes.ts";
import { keptOptionsOf } from "./stack-failover.ts";

/** Its value is "image" for a VOLUME, or "mount" for a mount without a source. */
export const KEPT_LABEL = "tsswarm.anonymous";

/**
 * On a one-off command's container: its anonymous volumes are read-only. The service would keep its own, but no task has
 * reported them yet.
 */
export const READ_ONLY_LABEL = "tsswarm.anonymous.read-only";

/** A task's status has to hold the paths of all its volumes. */
const PATH_LENGTH_MAX = 512;

/** How the names of a service's kept volumes start. */
export function keptVolumePrefix(service: string): string {
  return `${service}_anon.`;
}

export function isKeptVolume({ volumeLabels }: Mount): boolean {
  return KEPT_LABEL in volumeLabels;
}

/** Whether the mount has an anonymous volume that the leader or `up` named. */
export function isNamedAnonymous(mount: Mount): boolean {
  const stack = mount.volumeLabels[STACK_LABEL];
  return isKeptVolume(mount) || (stack !== undefined && isKeptAnonymous({ name: mount.source, stack }));
}

/** Leaves out those that `up` shares through `volumes_from`. */
export function isSlotsOwnVolume(mount: Mount): boolean {
  return isKeptVolume(mount) || (isNamedAnonymous(mount) && mount.volumeSingleCopy !== true);
}

/** Whether the volume gets the files that a new image changes (agent/volume/refill.ts). */
export function followsImage(mount: Mount): boolean {
  return isNamedAnonymous(mount) && !mount.volumeNoCopy && mount.volumeSeed === undefined && !mount.volumeSubpath;
}

/** Whether the mount is an anonymous volume in a plain directory, which can be renamed while it is in use. */
export function isKeepable({ source, target, type, volumeDriver, volumeOptions }: Mount): boolean {
  const isPlain = !isPlugin(volumeDriver) && Object.keys(volumeOptions).length === 0;
  return type === Mount_Type.VOLUME && source === "" && isPlain && isKeepablePath(target);
}

export function isKeepablePath(path: string): boolean {
  return cleanPath(path) !== "/" && path.length <= PATH_LENGTH_MAX && !path.includes("\0") && !isTemplate(path);
}

/** The mounts as the user wrote them. */
export function declaredMounts(mounts: readonly Mount[]): readonly Mount[] {
  return unnamed(mounts).map(declaredCopy);
}

function unnamed(mounts: readonly Mount[]): readonly Mount[] {
  return mounts.flatMap((mount) => {
    const { [KEPT_LABEL]: origin, [STACK_LABEL]: _stack, ...volumeLabels } = mount.volumeLabels;
    if (origin === undefined) return [mount];
    return origin === "mount" ? [{ ...mount, source: "", volumeLabels, volumeOptions: {} }] : [];
  });
}

/** Adds each of `kept` whose path would otherwise get an anonymous volume. The first one for a path counts. */
export function withKeptMounts(mounts: readonly Mount[], kept: readonly Mount[]): readonly Mount[] {
  const declared = unnamed(mounts);
  const keptAt = (path: string): Mount | undefined => kept.find(({ target }) => cleanPath(target) === cleanPath(path));
  const labeled = (mount: Mount, origin: string): Mount => ({
    ...mount,
    volumeLabels: { ...mount.volumeLabels, [KEPT_LABEL]: origin },
  });
  const named = declared.map((mount) => {
    const found = isKeepable(mount) ? keptAt(mount.target) : undefined;
    if (found === undefined) return mount;
    const stack = found.volumeLabels[STACK_LABEL];
    const volumeLabels = { ...mount.volumeLabels, ...(stack !== undefined && { [STACK_LABEL]: stack }) };
    return labeled({ ...mount, source: found.source, volumeLabels, volumeOptions: found.volumeOptions }, "mount");
  });
  const ofImage = kept.filter(({ volumeLabels }) => volumeLabels[KEPT_LABEL] === "image").map(({ target }) => target);
  const added = uncoveredPaths(declared, ofImage)
    .toSorted()
    .flatMap((path) => keptAt(path) ?? []);
  return [...named, ...added.map((mount) => labeled(mount, "image"))];
}

export function hasKeptVolumes({ task }: Pick<ServiceSpec, "task">): boolean {
  return task?.container?.mounts.some(isKeptVolume) === true;
}

export function withoutKeptVolumes<Spec extends ServiceSpec>(spec: Spec): Spec {
  return withKeptVolumesOf(spec, undefined);
}

/**
 * Gives a spec the kept volumes and copies of the one that it replaces. Its own volumes stay where that one has none, so
 * that a rollback finds those that another mount hid.
 */
export function withKeptVolumesOf<Spec extends ServiceSpec>(spec: Spec, before: ServiceSpec | undefined): Spec {
  const { task } = spec;
  if (task?.container === undefined) return spec;
  const { mounts } = task.container;
  const earlier = before?.task?.container?.mounts ?? [];
  const isDropped = before === undefined || spec.anonymousVolumes === "discard";
  // No user can write these mounts, so each new spec gives a conversion that failed another try.
  const kept = (isDropped ? [] : [...earlier, ...mounts].filter(isKeptVolume)).map((mount) => ({
    ...mount,
    volumeOptions: keptOptionsOf(spec),
    volumeStaysPlain: undefined,
  }));
  const hasCopies = mounts.some((mount) => isKeptCopy(mount) || isKeepableCopy(mount));
  if (kept.length === 0 && !hasKeptVolumes(spec) && !hasCopies) return spec;
  const container = { ...task.container, mounts: withKeptMounts(withKeptCopies(mounts, earlier), kept) };
  return { ...spec, task: { ...task, container } };
}
