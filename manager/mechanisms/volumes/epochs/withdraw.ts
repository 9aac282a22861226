// Takes back the pending activation of a staged copy. Only the node knows whether it has already installed the copy. So
// it gets an activation that succeeds only in that case, and the homes move back if that fails.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { isHome } from "../copies.ts";
import { activateCopy } from "./activate.ts";
import { activationErrorOf, epochJobsOf } from "./jobs.ts";

/**
 * No staged copy has this ID, so its activation changes nothing, and succeeds only if the node has that epoch already.
 */
export const WITHDRAWN = "withdrawn";

/** Takes one step. Call it after every change for as long as the activation is pending. */
export function withdrawActivation(tx: WriteTx, copy: NormalizedVolumeCopy, now: UnixMs): void {
  const { activation, homeOf, name } = copy;
  if (activation === undefined) return;
  if (activation.stagedId !== WITHDRAWN) {
    for (const { id } of epochJobsOf(tx, copy)) tx.volumeJobs.remove(id);
    tx.volumes.update({ ...copy, activation: { ...activation, stagedId: WITHDRAWN } });
    return;
  }
  if (activationErrorOf(tx, copy) === "") return;
  const previous = tx.volumes.byName(name).find(({ retirement }) => retirement?.epoch === activation.epoch);
  // Without `overwrite` there was no data here, and a home without its data must keep its tasks waiting.
  const isEmpty = !copy.reported || !activation.overwrite;
  const homes = previous === undefined ? { missing: isEmpty && isHome(copy) } : { homeOf: [], stale: !isEmpty };
  const undone = { ...copy, ...homes, activation: undefined };
  if (copy.reported || isHome(undone)) tx.volumes.update({ ...undone, hasData: !isEmpty || isHome(undone) });
  else tx.volumes.remove(copy.id);
  if (previous !== undefined) activateCopy(tx, { ...previous, stale: false }, { services: homeOf, now });
}
