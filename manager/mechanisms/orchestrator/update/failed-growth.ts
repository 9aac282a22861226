// Ends an update whose volume could not grow, or could not be converted to a size.
// Invariant: the service no longer requests that size afterwards, so the volume cannot change later on its own.

import { printBytes } from "../../../../proto/base/units.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { isRollback } from "../../../../proto/model/service/update-plan.ts";
import { sizeOption } from "../../../../proto/model/volume/sized.ts";
import { quoted } from "../../../../proto/model/note.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isSwapping } from "../../volumes/conversion/jobs.ts";
import { conversionErrorOf, conversionsOf } from "../../volumes/conversion/requests.ts";
import { hostOf } from "../../volumes/copies.ts";
import { growthErrorOf, growthsOf } from "../../volumes/replicas/growth.ts";
import { pendingGrowthOf } from "../../volumes/replicas/size-check.ts";
import { hasStarted } from "../../volumes/uses.ts";
import { type RollbackFacts, paused, rolledBack } from "./status.ts";

interface Failure {
  readonly reason: string;
  readonly mount: Mount;
  /** What makes the mount accept the volume as it is. */
  readonly change: Partial<Mount>;
}

/** Returns the service to store, or undefined if no growth or conversion has failed. */
export function afterFailedGrowth(
  tx: ReadTx,
  service: NormalizedService,
  facts: RollbackFacts & { readonly stalls: Stalls },
): NormalizedService | undefined {
  for (const growth of growthsOf(tx, service)) {
    const error = growthErrorOf(tx, growth, facts.stalls);
    if (error === undefined) continue;
    const { fromBytes, home, mount, toBytes } = growth;
    const target = `to ${printBytes(toBytes)} on ${hostOf(tx, home)}`;
    const reason =
      pendingGrowthOf(tx, home) === undefined
        ? `because volume ${home.name} could not grow ${target}: ${error}`
        : `because the growth of volume ${home.name} ${target} was aborted, and is still pending until the node reports whether it had finished (see "tsswarm volume operations"): ${error}`;
    const volumeOptions = { ...mount.volumeOptions, size: sizeOption(fromBytes) };
    return undone(tx, service, { reason, mount, change: { volumeOptions } }, facts);
  }
  for (const use of conversionsOf(tx, service)) {
    const error = conversionErrorOf(tx, use, facts.stalls);
    if (error === undefined) continue;
    const volume = `volume ${use.copy.name} on ${hostOf(tx, use.copy)}`;
    // The node confirms its job before it swaps, but it may have done both and not yet reported that.
    const reason = isSwapping(tx, use.copy)
      ? `because the conversion of ${volume} was aborted during its final copy, which the node may have just finished without losing data: ${error}`
      : `because ${volume} could not be converted: ${error}`;
    return undone(tx, service, { reason, mount: use.mount, change: { volumeStaysPlain: true } }, facts);
  }
  return undefined;
}

/**
 * The update is rolled back whatever its failure action, because no task has its version yet. If that is no longer so,
 * only the mount is changed and the update pauses.
 */
function undone(
  tx: ReadTx,
  service: NormalizedService,
  { change, mount, reason }: Failure,
  facts: RollbackFacts,
): NormalizedService {
  const hasRun = tx.tasks
    .byService(service.id)
    .some((task) => task.specVersion === service.specVersion && hasStarted(task));
  const { kind, service: back } = rolledBack(service, quoted(reason), facts);
  // Going further back than the previous version could start a service that was scaled to 0.
  const isLastChange = service.workingSpec === undefined && !isRollback(service.updateStatus);
  const isSettled = growthsOf(tx, back).length + conversionsOf(tx, back).length === 0;
  if (kind === "rollBack" && !hasRun && isLastChange && isSettled) return back;
  const mounts = service.spec.task.container.mounts.map((each) => (each === mount ? { ...mount, ...change } : each));
  const reverted = { ...service, spec: withMounts(service.spec, mounts), specVersion: service.specVersion + 1 };
  return paused(reverted, quoted(reason));
}
