// Decides the parts of an incoming spec's mounts that depend on the service's current spec, and that clients may not
// know: which binds of Docker's paths are mapped, the digests of mounted images, and the stacks and
// sharing of volumes.

import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { earlierImageMount, withMounts } from "../../../proto/model/image/mounted-images.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { withMappedBinds } from "../../../proto/model/volume/docker-paths.ts";
import { canDeclareSharing, isShareable, withSharingOf } from "../../../proto/model/volume/sharing.ts";
import { failsOver, hasPlainStorage } from "../../../proto/model/volume/sized.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { currentCopies } from "../../mechanisms/volumes/backups/source.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { failoverOptions } from "../../../proto/model/volume/stack-failover.ts";

export function withEffectiveMounts(
  requested: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): NormalizedServiceSpec {
  const { container } = requested.task;
  const mounts = withMappedBinds(container, before?.task.container).map((mount) =>
    withFailoverOf(mount, { before, requested }),
  );
  return withMounts(
    requested,
    mounts.map((mount) => withSharingOf(withVolumeStack(mount, before), before?.task.container.mounts ?? [])),
  );
}

/** `docker stack deploy` ignores x-tsswarm, so it sends the file's mounts without the options of the kept setting. */
function withFailoverOf(
  mount: Mount,
  {
    before,
    requested,
  }: { readonly before: NormalizedServiceSpec | undefined; readonly requested: NormalizedServiceSpec },
): Mount {
  const { failover, labels } = requested;
  if (failover === undefined || failsOver(mount) || !hasPlainStorage(mount)) return mount;
  // A stack file declares that a volume leaves the protection by giving each node its own.
  if (mount.volumePerNode === true) return mount;
  if (mount.type !== Mount_Type.VOLUME || !earlierVolumeMounts(mount, before).some(failsOver)) return mount;
  const setting = { ...failover, stack: labels[STACK_LABEL] ?? "" };
  return { ...mount, volumeOptions: failoverOptions(mount.volumeOptions, setting) };
}

/**
 * Keeps the details of each image mount of `before` whose digest is unchanged or left out. Otherwise, pushing the image
 * or deploying from another manager would replace tasks that mount the same digest. Docker's API also sends only the
 * path of project files, which is not valid without those details.
 */
export function withEarlierImages(
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): NormalizedServiceSpec {
  const mounts = spec.task.container.mounts.map((mount) => {
    const { image } = mount;
    const earlier = earlierImageMount(mount, before)?.image;
    if (image === undefined || earlier === undefined || !["", earlier.digest].includes(image.digest)) return mount;
    return { ...mount, image: { ...earlier, subpath: image.subpath, files: image.files ?? earlier.files } };
  });
  return withMounts(spec, mounts);
}

/** How `before` mounts the same named volume. */
export function earlierVolumeMounts({ source }: Mount, before: NormalizedServiceSpec | undefined): readonly Mount[] {
  return (
    before?.task.container.mounts.filter((each) => each.type === Mount_Type.VOLUME && each.source === source) ?? []
  );
}

/**
 * Keeps what `before` has about a project's files where the request leaves it out. Docker's API sends none of it, and
 * `tsswarm up` sends no seed without edits. Throws FailedPrecondition if the request's edits are older than the service's.
 */
export function withEarlierSeeds(
  view: ReadTx,
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): NormalizedServiceSpec {
  const withEarlier = (mount: Mount): Mount => {
    const [earlier] = mount.type === Mount_Type.VOLUME ? earlierVolumeMounts(mount, before) : [];
    const kept = mount.keptPaths ?? earlier?.keptPaths;
    const keptPaths = kept?.subpaths.length === 0 ? undefined : kept;
    if (earlier === undefined) return mount.keptPaths === undefined ? mount : { ...mount, keptPaths };
    const same = earlierVolumeMounts(mount, before).find(({ target }) => target === mount.target);
    const last = same ?? earlier;
    if ((mount.filesChange?.atMs ?? Infinity) < (last.filesChange?.atMs ?? 0))
      throw preconditionError(`another deploy has sent files to volume ${mount.source} meanwhile: deploy again`);
    const exists = currentCopies(view, mount.source).length > 0;
    const keepsSeed = mount.volumeSeed === undefined && (mount.volumeCreateSubpath === undefined || exists);
    const { filesChange, volumeSeed } = keepsSeed && hasPlainStorage(mount) ? last : mount;
    const isSameSeed = volumeSeed?.digest === last.volumeSeed?.digest && volumeSeed !== undefined;
    return {
      ...mount,
      volumeSeed,
      filesChange: filesChange ?? (isSameSeed ? last.filesChange : undefined),
      keptPaths,
      volumeCreateSubpath: mount.volumeCreateSubpath ?? same?.volumeCreateSubpath,
    };
  };
  return withMounts(spec, spec.task.container.mounts.map(withEarlier));
}

/**
 * Managers set `volumeStack` on a deployer's mounts, but not on an admin's. The earlier value is kept, so that an
 * admin's deploy of the same file does not replace the deployer's tasks.
 */
function withVolumeStack(mount: Mount, before: NormalizedServiceSpec | undefined): Mount {
  if (mount.type !== Mount_Type.VOLUME) return mount;
  // Only an admin can set other options, and a node would reject them for a volume that is bound to a stack.
  const earlier = hasPlainStorage(mount) ? earlierVolumeMounts(mount, before) : [];
  const stack = mount.volumeStack ?? earlier[0]?.volumeStack;
  return stack === undefined ? mount : { ...mount, volumeStack: stack === "" ? undefined : stack };
}

/**
 * A stack file lists all of a service's shareable volumes, so the setting is turned off explicitly for the others,
 * which would otherwise keep their earlier value. A spec from a stack file always has an autoscaling policy, if only an
 * empty one, so a spec without one is left alone.
 */
export function withExplicitSharing(spec: NormalizedServiceSpec): NormalizedServiceSpec {
  if (spec.autoscale === undefined) return spec;
  const explicit = (mount: Mount): Mount =>
    canDeclareSharing(mount)
      ? { ...mount, volumeShared: isShareable(mount), sharedStorage: mount.sharedStorage === true }
      : mount;
  return withMounts(spec, spec.task.container.mounts.map(explicit));
}
