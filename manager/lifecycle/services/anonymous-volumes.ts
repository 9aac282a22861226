// Checks a service's setting for anonymous volumes, and that no successor or added replica silently gets an empty one.

import { preconditionError } from "../../../proto/base/errors.ts";
import { shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type ImageVolumes, Mount_Type } from "../../../proto/gen/specs.ts";
import { repositoryOfImage } from "../../../proto/model/image/reference.ts";
import { anonymousPaths, uncoveredPaths } from "../../../proto/model/image/volumes.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isGlobal, isJob, replicasOf } from "../../../proto/model/service/mode.ts";
import { isKeepable, isSlotsOwnVolume } from "../../../proto/model/volume/anonymous.ts";
import { isPlugin } from "../../../proto/model/volume/drivers.ts";
import { isSingleReplica } from "../../../proto/model/volume/storage.ts";
import { revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { keepsAnonymousVolumes } from "../../mechanisms/volumes/anonymous.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";

const PATHS_SHOWN_MAX = 3;

/** Throws InvalidArgument for an unknown setting, and FailedPrecondition if scaling would split the data. */
export function checkAnonymousVolumes(
  view: ReadTx,
  spec: NormalizedServiceSpec,
  service: NormalizedService | undefined,
): void {
  const { anonymousVolumes: setting, name } = spec;
  if (setting !== undefined && setting !== "keep" && setting !== "discard")
    throw fieldError("anonymous_volumes", `it must be "keep" or "discard", not ${JSON.stringify(setting)}`);
  if (setting !== undefined || service === undefined || !isSingleReplica(service.spec) || isSingleReplica(spec)) return;
  const before = service.spec;
  // A mount without a source counts too if the service has a replica: its volume is named and kept once the task has
  // started, which may be happening now.
  const pathsOf = ({ task }: NormalizedServiceSpec): readonly string[] =>
    task.container.mounts
      .filter(
        (mount) => !mount.readOnly && (isSlotsOwnVolume(mount) || (isKeepable(mount) && replicasOf(before) !== 0)),
      )
      .map(({ target }) => target);
  const paths = pathsOf(spec).filter(
    (path) => pathsOf(before).includes(path) && !hadOnePerReplica(view, service, path),
  );
  // The error asks for --anonymous-volumes, which cannot be stored until the upgrade is finished.
  if (paths.length === 0 || isGlobal(spec) || !isMigrated(view, 5)) return;
  throw preconditionError(
    `service ${name} keeps data in ${shortList(paths, PATHS_SHOWN_MAX)}, which added replicas would start without: ` +
      `run "tsswarm service update --anonymous-volumes keep ${name}" to give each replica its own, or use "discard" ` +
      "if the data is disposable (in a stack file, x-tsswarm.anonymous_volumes)",
  );
}

/**
 * Whether several replicas of the same program have run with an anonymous volume each at that path. Returning to that
 * needs no choice, and the volume that was kept meanwhile stays with its slot.
 */
function hadOnePerReplica(view: ReadTx, { id, spec: current }: NormalizedService, path: string): boolean {
  const repository = repositoryOfImage(current.task.container.image);
  return revisionsOf(view, id).some(({ spec }) => {
    const { image, mounts } = spec.task.container;
    const others = mounts.filter((mount) => !isKeepable(mount) && !isSlotsOwnVolume(mount));
    const isSame = repositoryOfImage(image) === repository && uncoveredPaths(others, [path]).length > 0;
    return isSame && spec.anonymousVolumes === undefined && !isSingleReplica(spec);
  });
}

/**
 * Throws FailedPrecondition for an anonymous volume that should be kept but cannot be. One with a `device` is exempt,
 * because it either is a tmpfs or finds its data there again.
 */
export function checkKeepable(
  view: ReadTx,
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): void {
  // Several replicas have discarded their volumes all along, so scaling them down loses nothing new.
  if (before !== undefined && spec.anonymousVolumes !== "keep" && !keepsAnonymousVolumes(before)) return;
  const lost = spec.task.container.mounts.find(
    (mount) =>
      mount.type === Mount_Type.VOLUME &&
      mount.source === "" &&
      !isKeepable(mount) &&
      (isPlugin(mount.volumeDriver) || !("device" in mount.volumeOptions)),
  );
  if (lost === undefined || !keepsAnonymousVolumes(spec) || !isMigrated(view, 5)) return;
  throw preconditionError(
    `service ${spec.name}: the anonymous volume at ${lost.target} would be deleted with each task, because only a plain ` +
      'one at a fixed path can be kept: give the mount a source, or add "--anonymous-volumes discard" if the data is disposable',
  );
}

/**
 * Warns that a service with several replicas discards its anonymous volumes with each task, as in Docker. `volumes` is
 * undefined if the image's are unknown.
 */
export function anonymousVolumeWarnings(spec: NormalizedServiceSpec, volumes: ImageVolumes | undefined): WarningText[] {
  if (isJob(spec) || spec.anonymousVolumes !== undefined || keepsAnonymousVolumes(spec)) return [];
  const paths = anonymousPaths(spec.task.container.mounts, volumes?.paths ?? []);
  if (paths.length === 0) return [];
  return [
    asWarning(
      "anonymous-volume-per-task",
      `with several replicas, each task starts with a new volume at ${shortList(paths, PATHS_SHOWN_MAX)} (VOLUME): ` +
        "to keep each replica's, use --anonymous-volumes keep (in a stack file, x-tsswarm.anonymous_volumes)",
    ),
  ];
}
