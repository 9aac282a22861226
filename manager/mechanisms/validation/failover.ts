// Rejects a service for which the option failover-max-loss could not keep its promise.

import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { peakReplicas } from "../../../proto/model/service/autoscale.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { specsOf } from "../../../proto/model/service/working-spec.ts";
import { isShareable } from "../../../proto/model/volume/sharing.ts";
import { FAILOVER_OPTION, failsOver } from "../../../proto/model/volume/sized.ts";
import { dataMountsOf, impliesSingleCopy, isSystemPath, storageKindOf } from "../../../proto/model/volume/storage.ts";
import { revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { whyTooFewManagers } from "../volumes/failover/standby.ts";
import { affectsPlacement } from "../volumes/uses.ts";

/** A service that already has the option can still be updated with fewer managers, such as after a recovery. */
export function checkFailover(view: ReadTx, spec: NormalizedServiceSpec, before?: NormalizedService): void {
  // A stack also gives the option to the volume's readers and jobs, which follow the volume.
  const mounts = isJob(spec) ? [] : spec.task.container.mounts.filter((each) => !each.readOnly && failsOver(each));
  for (const mount of mounts) {
    const refusal = `service ${spec.name} cannot use ${FAILOVER_OPTION} on volume ${mount.source || mount.target}`;
    const unsafe = whyUnsafe(spec, mount);
    if (unsafe !== undefined) throw invalid(`${refusal}: ${unsafe}`);
    const hadOption = before?.spec.task.container.mounts.some(failsOver) === true;
    const tooFew = hadOption ? undefined : whyTooFewManagers(view);
    if (tooFew !== undefined) throw preconditionError(`${refusal}: ${tooFew}`);
    if (before !== undefined) checkNoWriterAdded(view, { before, spec }, mount);
  }
}

function whyUnsafe(spec: NormalizedServiceSpec, mount: Mount): string | undefined {
  if (!affectsPlacement(spec, mount))
    return "each node or task would have its own copy; use a named volume without the option per-node, in a service that is not global and has no policy empty";
  const covered = spec.task.container.mounts.filter(failsOver).map(({ source }) => source);
  const other = dataMountsOf(spec.task.container.mounts).find(
    ({ source, type }) => !covered.includes(source) && !(type === Mount_Type.BIND && isSystemPath(source)),
  );
  if (other === undefined) return undefined;
  const fix =
    storageKindOf(other) === "local"
      ? `give that volume the same options (size, replicas and ${FAILOVER_OPTION})`
      : `mount a volume with the same options at ${other.target} instead`;
  return `it also writes to ${other.source}, which would not match the volume after a failover; ${fix}, or make that mount read-only`;
}

/** All replicas use the volume's one copy, which would corrupt a database that was scaled up by mistake. */
function checkNoWriterAdded(
  view: ReadTx,
  { before, spec }: { readonly before: NormalizedService; readonly spec: NormalizedServiceSpec },
  mount: Mount,
): void {
  if (!impliesSingleCopy(spec, mount) || mount.volumeSingleCopy === true || isShareable(mount)) return;
  const peaks = [...specsOf(before), ...revisionsOf(view, before.id).map((revision) => revision.spec)]
    .filter(({ task }) => task.container.mounts.some(({ source }) => source === mount.source))
    .map((each) => peakReplicas(each) ?? Infinity);
  if (Math.max(0, ...peaks) !== 1) return;
  const how =
    STACK_LABEL in spec.labels
      ? `list ${mount.target} under x-tsswarm.single_copy_volumes in the file`
      : `run "tsswarm service update --mount-update dst=${mount.target},single-copy ${spec.name}"`;
  throw preconditionError(
    `volume ${mount.source} has had one writer, and the replicas of service ${spec.name} would all write to it, which can corrupt the data: if the application supports that, ${how}`,
  );
}
