// Rejects scaling that would put several writers on the shared storage of a single replica, until the mount allows
// them. A service that is created with several replicas keeps Docker's meaning.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { peakReplicas } from "../../../proto/model/service/autoscale.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isShareable } from "../../../proto/model/volume/sharing.ts";
import {
  dataMountsOf,
  dataNameOf,
  isPerNode,
  isPerSlot,
  isSingleReplica,
  storageKindOf,
} from "../../../proto/model/volume/storage.ts";
import { revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { nextTaskOf } from "../../mechanisms/volumes/uses.ts";
import { isSharedCopy } from "../../mechanisms/volumes/writers.ts";

/** Throws FailedPrecondition. */
export function checkNoWriterAdded(view: ReadTx, before: NormalizedService, spec: NormalizedServiceSpec): void {
  // While a manager of 0.4.0 may return, a bind mount cannot get the option multi-writer, so the check waits until the
  // state is migrated.
  if (!isSingleReplica(before.spec) || isSingleReplica(spec) || !isMigrated(view, 5)) return;
  const written = dataMountsOf(before.spec.task.container.mounts).map(({ source }) => source);
  const isShared = (mount: Mount): boolean =>
    storageKindOf(mount) === "shared" ||
    view.volumes.byName(dataNameOf(mount, nextTaskOf(before, 1))).some(isSharedCopy);
  const mount = dataMountsOf(spec.task.container.mounts)
    .filter(({ source }) => written.includes(source) && !before.spreadVolumes.includes(source))
    .filter((each) => !isPerSlot(each) && !isPerNode(each) && !isShareable(each) && each.volumeSingleCopy !== true)
    .find(isShared);
  if (mount === undefined || hasNeverRun(view, before)) return;
  const how =
    STACK_LABEL in spec.labels
      ? `list ${mount.target} under x-tsswarm.shared_volumes in the file`
      : `run "tsswarm service update --mount-update dst=${mount.target},multi-writer ${spec.name}"`;
  throw preconditionError(
    `replicas of service ${spec.name} would all write to the shared storage at ${mount.target}, which can corrupt the data: if the application supports that, ${how}`,
  );
}

/**
 * Whether no revision has had a replica, as after a migration from Docker. The first scaling of such a service counts
 * as its creation.
 */
export function hasNeverRun(view: ReadTx, { id }: NormalizedService): boolean {
  const revisions = revisionsOf(view, id);
  return revisions.at(-1)?.number === 1 && revisions.every(({ spec }) => peakReplicas(spec) === 0);
}
