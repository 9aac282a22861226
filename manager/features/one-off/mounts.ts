// Chooses which of a service's mounts a `service run` gets. Templates select the data of the service's first slot.
// Invariant: where the service keeps data, the command writes to that data or cannot write at all.

import { preconditionError } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isGlobal, replicasOf } from "../../../proto/model/service/mode.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { dataTitle } from "../../../proto/model/volume/host-path.ts";
import { singleWriterMounts } from "../../../proto/model/volume/sharing.ts";
import { isSystemPath, mountSourceForSlot } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { nodesOf } from "../../mechanisms/volumes/obstacle.ts";
import { awaitedData } from "../../mechanisms/volumes/per-node.ts";
import { choices } from "../../mechanisms/volumes/remedies/options.ts";
import { adviceText } from "../../mechanisms/volumes/remedies/remedies.ts";
import { requirementsOf } from "../../mechanisms/volumes/requirements.ts";
import { nextTaskOf } from "../../mechanisms/volumes/uses.ts";
import { keysOf, mayRun, writesTo } from "../../mechanisms/volumes/writers.ts";
import { stopAdvice } from "../../lifecycle/volumes/stop-advice.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import { liveService } from "../../persistence/store/lookups.ts";
import { KEPT_LABEL } from "../../../proto/model/volume/anonymous.ts";
import { isPrivateCopy } from "../../../proto/model/image/project-files.ts";
import { isPlugin } from "../../../proto/model/volume/drivers.ts";
import { isBlockDevice } from "../../../proto/model/volume/volume.ts";

export interface RunMounts {
  readonly mounts: readonly Mount[];
  /** See OneOff.claims. */
  readonly claims: readonly string[];
  readonly notes: readonly WarningText[];
}

/** Throws FailedPrecondition if a task writes to a mount that `withVolumes` adds. */
export function runMounts(view: ReadTx, service: NormalizedService, withVolumes: boolean): RunMounts {
  const { spec } = service;
  const sourceOf = (mount: Mount): string => firstSlotSource(service, mount);
  const titleOf = (mount: Mount): string =>
    `${mount.type === Mount_Type.BIND ? "bind mount" : "volume"} ${sourceOf(mount) || mount.target}`;
  const exclusive = singleWriterMounts(spec).filter(({ source }) => !isSystemPath(source));
  const guarded = new Map(
    (withVolumes ? [] : exclusive).map((mount) => [mount, isReadable(view, { ...mount, source: sourceOf(mount) })]),
  );
  // The stack's stopping tasks do not count as writers, because the job waits until they have exited.
  const isStopping = ({ desiredState, serviceId, serviceLabels }: NormalizedTask): boolean =>
    serviceLabels[STACK_LABEL] === spec.labels[STACK_LABEL] &&
    (!wantsToRun(desiredState) || liveService(view, serviceId) === undefined);
  const claims = (withVolumes ? exclusive : []).flatMap((mount) => {
    const keys = keysOf(mount, nextTaskOf(service, isGlobal(spec) ? 0 : 1));
    const writer = view.tasks.all().find((task) => mayRun(task) && !isStopping(task) && writesTo(task, keys));
    if (writer === undefined) return keys;
    throw preconditionError(
      `${titleOf(mount)} is in use by task ${taskName(writer)}: ${stopAdvice(view, writer)}, or use "tsswarm exec"`,
    );
  });
  return {
    // Without `volumeSingleCopy`, a job gives no volume a home, and so has no say in its size or replicas.
    mounts: spec.task.container.mounts.map((mount) => {
      const { target } = mount;
      if (guarded.get(mount) === false) return Mount.create({ type: Mount_Type.TMPFS, target, readOnly: true });
      // With the label, the volume would pass for an anonymous one of the job.
      const { [KEPT_LABEL]: _origin, ...volumeLabels } = mount.volumeLabels;
      const readOnly = mount.readOnly || guarded.has(mount) || isPrivateCopy(mount);
      return { ...mount, source: sourceOf(mount), readOnly, volumeLabels, volumeSingleCopy: undefined };
    }),
    claims,
    notes: [...guarded].map(([mount, isMounted]) =>
      asWarning(
        "one-off-mount",
        `${titleOf(mount)} is ${isMounted ? "read-only" : "left out"}, because only one task may write to it: to write to ${mount.target}, stop the service and use --with-volumes`,
      ),
    ),
  };
}

export function firstSlotSource(service: NormalizedService, mount: Mount): string {
  // The slot of a global task is its node.
  const source = isGlobal(service.spec) ? mount.source.replaceAll(".Task.Slot", ".Node.ID") : mount.source;
  return mountSourceForSlot({ ...mount, source }, nextTaskOf(service, 1));
}

/** For `--with-volumes`. Throws FailedPrecondition if the job could write to any of several copies. */
export function checkCopyChosen(
  view: ReadTx,
  { job, service }: Readonly<Record<"job" | "service", NormalizedService>>,
): void {
  const task = nextTaskOf(job, 1);
  const written = job.spec.task.container.mounts.flatMap((mount) => (mount.readOnly ? [] : keysOf(mount, task)));
  const hasSeveral = (replicasOf(service.spec) ?? 0) > 1;
  // A mount with the option per-node has no home, so `requirementsOf` leaves it out and only `awaitedData` finds it.
  for (const { copies, name } of (hasSeveral ? awaitedData : requirementsOf)(view, job, task)) {
    const local = copies.filter(({ shared }) => !shared);
    if (local.length < 2 || !written.includes(name)) continue;
    if (hasSeveral)
      throw preconditionError(
        `the replicas of service ${service.spec.name} have separate copies of ${dataTitle(name)} on ${nodesOf(view, local)}: use "tsswarm exec" in each, or leave out --with-volumes to write to any one`,
      );
    const fix = isGlobal(service.spec)
      ? `choose one with "tsswarm service update --constraint-add node.hostname==NODE ${service.spec.name}"`
      : adviceText(choices(view, local));
    throw preconditionError(
      `${dataTitle(name)} has data on ${nodesOf(view, local)}, and service ${service.spec.name} has no home among them: ${fix}`,
    );
  }
}

/**
 * Whether the job may mount the volume read-only beside its writer. A second node corrupts a block device's file system
 * even by reading it, and any plugin may attach one.
 */
function isReadable(view: ReadTx, mount: Mount): boolean {
  if (mount.type !== Mount_Type.VOLUME) return true;
  if (isPlugin(mount.volumeDriver) || isBlockDevice(mount.volumeOptions)) return false;
  // A volume that was created by hand has options that the mount does not show.
  return "device" in mount.volumeOptions || !view.volumes.byName(mount.source).some(({ shared }) => shared);
}
