// Promotes the standby's replicas of a whole failover group in one transaction.

import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import type { VolumeProtection } from "../../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { OperationKind } from "../../../../proto/model/operation.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { endVolumeRestore, strandedRestoreOn } from "../backups/restores.ts";
import { isPausedByMove } from "../moves/protected-source.ts";
import { volumeBlocker } from "../operations/sources.ts";
import { promote, promotionWrites } from "../replicas/promote.ts";
import { promotionsOn } from "../replicas/promotion.ts";
import type { FailoverGroup } from "./group.ts";
import { lostBy } from "./lost-writes.ts";
import { ignoringDrain } from "./standby.ts";

/** Does nothing until the standby has reported and any move has failed. Returns false if the transaction is full. */
export function takeOver(tx: WriteTx, { homes }: FailoverGroup, protection: VolumeProtection): boolean {
  const standby = tx.nodes.get(protection.standbyNodeId);
  const isBlocked = homes.some((home) => {
    const overrides = overriddenOn(tx, home);
    return volumeBlocker(tx, { kind: "failover", volume: home.name, isAutomatic: true, overrides }) !== undefined;
  });
  const promotions = standby === undefined || isBlocked ? "" : promotionsOn(tx, homes, ignoringDrain(standby));
  if (typeof promotions === "string") return true;
  const restores = homes.flatMap((home) => strandedRestoreOn(tx, home) ?? []);
  const ended = restores.flatMap((restore) => [restore, ...tx.volumeJobs.byOwner(restore.id)]);
  // The largest group needs more than a pass's share of the transaction.
  if (!tx.fits(DEFAULTS.transactionChangesMax, [...promotionWrites(tx, promotions), ...ended])) return false;
  for (const promotion of promotions)
    tx.volumes.update({
      ...promotion.source,
      protection: undefined,
      lostWrites: lostBy(promotion, protection, tx.atMs),
    });
  promote(tx, promotions, ({ homeOf }) => homeOf);
  // The promoted copies outrank whatever the old home has installed.
  for (const restore of restores) endVolumeRestore(tx, restore, { error: restore.error, now: tx.atMs });
  return true;
}

/** The operations that only wait for the home's node, and so must not delay its failover. */
export function overriddenOn(tx: ReadTx, home: NormalizedVolumeCopy): readonly OperationKind[] {
  if (strandedRestoreOn(tx, home) !== undefined) return ["restore"];
  return isPausedByMove(tx, home) ? ["activation"] : [];
}
