// Chooses which of a service's mounts a `service run` gets. Templates select the data of the service's first slot.

import { preconditionError } from "../../../proto/base/errors.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isGlobal } from "../../../proto/model/service/mode.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { singleWriterMounts } from "../../../proto/model/volume/sharing.ts";
import { isSystemPath, mountSourceForSlot } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../store/tx.ts";
import { nextTaskOf } from "../../volumes/uses.ts";
import { keysOf, mayRun, writesTo } from "../../volumes/writers.ts";
import { stopAdvice } from "../volumes/stop-advice.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import { liveService } from "../../store/lookups.ts";

export interface RunMounts {
  readonly mounts: readonly Mount[];
  /** See OneOff.claims. */
  readonly claims: readonly string[];
  readonly notes: readonly string[];
}

/** Throws FailedPrecondition if a task writes to a mount that `withVolumes` adds. */
export function runMounts(view: ReadTx, service: NormalizedService, withVolumes: boolean): RunMounts {
  const { spec } = service;
  const slot = nextTaskOf(service, 1);
  const sourceOf = (mount: Mount): string =>
    // The slot of a global task is its node.
    mountSourceForSlot(
      isGlobal(spec) ? { ...mount, source: mount.source.replaceAll(".Task.Slot", ".Node.ID") } : mount,
      slot,
    );
  const titleOf = (mount: Mount): string =>
    `${mount.type === Mount_Type.BIND ? "bind mount" : "volume"} ${sourceOf(mount) || mount.target}`;
  const exclusive = singleWriterMounts(spec).filter(({ source }) => !isSystemPath(source));
  const omitted = withVolumes ? [] : exclusive;
  // The job waits for these itself.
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
    mounts: spec.task.container.mounts
      .filter((mount) => !omitted.includes(mount))
      .map((mount) => ({ ...mount, source: sourceOf(mount), volumeSingleCopy: undefined })),
    claims,
    notes: omitted.map(
      (mount) =>
        `${titleOf(mount)} is left out, because only one task may write to it: for the data in ${mount.target}, stop the service and use --with-volumes`,
    ),
  };
}
