// Rejects a service for which the option failover-max-loss could not keep its promise.

import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { FAILOVER_OPTION, failsOver } from "../../../proto/model/volume/sized.ts";
import { dataMountsOf, isSystemPath } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { whyTooFewManagers } from "../volumes/failover/standby.ts";
import { affectsPlacement } from "../volumes/uses.ts";

/** A service that already has the option can still be updated with fewer managers, such as after a recovery. */
export function checkFailover(view: ReadTx, spec: NormalizedServiceSpec, before?: NormalizedServiceSpec): void {
  // A stack also gives the option to the volume's readers and jobs, which follow the volume.
  const mounts = isJob(spec) ? [] : spec.task.container.mounts.filter((each) => !each.readOnly && failsOver(each));
  for (const mount of mounts) {
    const refusal = `service ${spec.name} cannot use ${FAILOVER_OPTION} on volume ${mount.source || mount.target}`;
    const unsafe = whyUnsafe(spec, mount);
    if (unsafe !== undefined) throw invalid(`${refusal}: ${unsafe}`);
    const tooFew = before?.task.container.mounts.some(failsOver) === true ? undefined : whyTooFewManagers(view);
    if (tooFew !== undefined) throw preconditionError(`${refusal}: ${tooFew}`);
  }
}

function whyUnsafe(spec: NormalizedServiceSpec, mount: Mount): string | undefined {
  if (!affectsPlacement(spec, mount))
    return "each node or task would have its own copy; use a named volume with a single replica, or put {{.Task.Slot}} in its name";
  const other = dataMountsOf(spec.task.container.mounts).find(
    ({ source, type }) => source !== mount.source && !(type === Mount_Type.BIND && isSystemPath(source)),
  );
  if (other === undefined) return undefined;
  return `it also writes to ${other.source}, which would not match the volume after a failover; keep all data in one volume, using volume-subpath, or make the other mount read-only`;
}
