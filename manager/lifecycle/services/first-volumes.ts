// Gives a new service its kept anonymous volumes: those that an earlier service of its name left, as with named
// volumes, and new ones for the image's other paths, so that the rules for scaling apply before a task has started.

import { preconditionError } from "../../../proto/base/errors.ts";
import { cleanPath, isWithin } from "../../../proto/base/path.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { ImageVolumes, Mount } from "../../../proto/gen/specs.ts";
import { withMounts } from "../../../proto/model/image/mounted-images.ts";
import { IMAGE_VOLUMES_MAX } from "../../../proto/model/image/volumes.ts";
import { levelOfVersion } from "../../../proto/model/levels.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isGlobal, isJob, replicasOf } from "../../../proto/model/service/mode.ts";
import { isKeepablePath, keptVolumePrefix, withKeptMounts } from "../../../proto/model/volume/anonymous.ts";
import { isSingleReplica } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type KeptVolume, keptMount, keptVolumesNear, newKeptMount } from "../../mechanisms/volumes/kept-names.ts";

type Spec = NormalizedServiceSpec;

/**
 * `imageVolumes` is undefined if the image could not be looked up. Throws FailedPrecondition if some tasks would start
 * without the earlier data. The warnings say which data is used.
 */
export function withFirstVolumes(
  view: ReadTx,
  requested: Spec,
  imageVolumes: ImageVolumes | undefined,
): { readonly spec: Spec; readonly warnings: readonly WarningText[] } {
  if (isJob(requested) || requested.anonymousVolumes === "discard") return { spec: requested, warnings: [] };
  const { image, mounts: declared } = requested.task.container;
  const paths = (imageVolumes?.paths ?? []).map(cleanPath);
  const known = [...paths, ...declared.map(({ target }) => target)];
  const left = keptVolumesNear(view, requested, known).filter(({ service }) => service === requested.name);
  const returning = left.map((volume) => {
    // A new version of the image may declare the parent directory as its VOLUME, or none at all, and still need the
    // data. So the volume returns if the image is the same program or is unknown, or if it declares a related path.
    const mayNeed = volume.isVolumeOfImage && (imageVolumes === undefined || volume.isOfImage(image));
    const isDeclared = paths.some((path) => isWithin(path, volume.path) || isWithin(volume.path, path));
    return keptMount(requested, { ...volume, isVolumeOfImage: mayNeed || isDeclared });
  });
  const mounts = withKeptMounts(declared, [...returning, ...newMounts(view, requested, paths)]);
  const isUnchanged =
    returning.length === 0 && (mounts.length === declared.length || mounts.length > IMAGE_VOLUMES_MAX);
  if (isUnchanged) return { spec: requested, warnings: [] };
  const used = left.filter(({ source }) => mounts.some((mount) => mount.source === source));
  checkReachable(requested, used);
  const firstOfEach = used.filter(({ source }, index) => used.findIndex((each) => each.source === source) === index);
  const warnings = firstOfEach.map(({ copy: { name }, path }) =>
    asWarning(
      "data-in-volume",
      `${path} has the data of the earlier service ${requested.name}, in volume ${name}: to start empty, remove the service and run "tsswarm volume rm --cluster ${name}"`,
    ),
  );
  return { spec: withMounts(requested, mounts), warnings };
}

/**
 * Returns kept volumes for the image's paths. There are none while a node runs 0.4.0, which would not refresh such a
 * volume with the files of a new image.
 */
function newMounts(view: ReadTx, spec: Spec, paths: readonly string[]): readonly Mount[] {
  const isSingle = replicasOf(spec) === 1 && isSingleReplica(spec);
  if (!isSingle || paths.length === 0 || !isMigrated(view, 5)) return [];
  if (view.nodes.all().some((node) => levelOfVersion(node.description.engineVersion) < 5)) return [];
  const taken = view.volumes.all().filter(({ name }) => name.startsWith(keptVolumePrefix(spec.name)));
  const unique = taken
    .map(({ id }) => id)
    .sort()
    .join();
  return paths.filter(isKeepablePath).map((path) => newKeptMount(spec, { path, unique, isVolumeOfImage: true }));
}

function checkReachable(spec: Spec, used: readonly KeptVolume[]): void {
  // If a second slot has left a volume, each replica already had its own.
  const hadSeveral = used.some(({ copy }) => copy.name.endsWith(".2"));
  const isSplit = !isGlobal(spec) && !isSingleReplica(spec) && !hadSeveral;
  const missed = used.find(({ isOfGlobalService }) => isSplit || isOfGlobalService !== isGlobal(spec));
  if (spec.anonymousVolumes !== undefined || missed === undefined) return;
  const { copy, isOfGlobalService, path } = missed;
  const remove = `if the data is disposable, run "tsswarm volume rm --cluster ${copy.name}"`;
  throw preconditionError(
    isOfGlobalService === isGlobal(spec)
      ? `service ${spec.name} kept data in ${path}, which added replicas would start without: to give each replica its ` +
          `own, use --anonymous-volumes keep (in a stack file, x-tsswarm.anonymous_volumes); ${remove}`
      : `service ${spec.name} kept data in ${path}, which it would start without in another mode: mount volume ` +
          `${copy.name} there; ${remove}`,
  );
}
