// Ends an update whose volume could not grow.
// Invariant: the service no longer requests that size afterwards, so the volume cannot grow later on its own.

import { printBytes } from "../../../proto/base/units.ts";
import { withMounts } from "../../../proto/model/image/mounted-images.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { isRollback } from "../../../proto/model/service/update-plan.ts";
import { sizeOption } from "../../../proto/model/volume/sized.ts";
import { quoted } from "../../../proto/model/note.ts";
import type { ReadTx } from "../../store/tx.ts";
import { hostOf } from "../../volumes/copies.ts";
import { type Growth, growthErrorOf, growthsOf } from "../../volumes/replicas/growth.ts";
import { pendingGrowthOf } from "../../volumes/replicas/size-check.ts";
import { hasStarted } from "../../volumes/uses.ts";
import { type RollbackFacts, paused, rolledBack } from "./status.ts";

/**
 * Returns the service to store, or undefined if no growth has failed. The update is rolled back whatever its failure
 * action, because it has not touched a task. If that is no longer so, only the size is reverted and the update pauses.
 */
export function afterFailedGrowth(
  tx: ReadTx,
  service: NormalizedService,
  facts: RollbackFacts,
): NormalizedService | undefined {
  for (const growth of growthsOf(tx, service)) {
    const error = growthErrorOf(tx, growth, facts.now);
    if (error === undefined) continue;
    const { home, toBytes } = growth;
    const target = `to ${printBytes(toBytes)} on ${hostOf(tx, home)}`;
    const reason =
      pendingGrowthOf(tx, home) === undefined
        ? `because volume ${home.name} could not grow ${target}: ${error}`
        : `because the growth of volume ${home.name} ${target} was aborted, and is still pending until the node reports whether it had finished (see "tsswarm volume operations"): ${error}`;
    const hasRun = tx.tasks
      .byService(service.id)
      .some((task) => task.specVersion === service.specVersion && hasStarted(task));
    const { kind, service: back } = rolledBack(service, quoted(reason), facts);
    // Going further back than the previous version could start a service that was scaled to 0.
    const isLastChange = service.workingSpec === undefined && !isRollback(service.updateStatus);
    if (kind === "rollBack" && !hasRun && isLastChange && growthsOf(tx, back).length === 0) return back;
    return paused(withoutGrowth(service, growth), quoted(reason));
  }
  return undefined;
}

function withoutGrowth(service: NormalizedService, { fromBytes, mount }: Growth): NormalizedService {
  const reverted = { ...mount, volumeOptions: { ...mount.volumeOptions, size: sizeOption(fromBytes) } };
  const mounts = service.spec.task.container.mounts.map((each) => (each === mount ? reverted : each));
  return { ...service, spec: withMounts(service.spec, mounts), specVersion: service.specVersion + 1 };
}
