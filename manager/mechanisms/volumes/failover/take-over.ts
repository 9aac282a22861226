// Promotes the standby's replicas of a whole failover group in one transaction.

import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import type { VolumeProtection } from "../../../../proto/gen/volumes.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { isPausedByMove } from "../moves/protected-source.ts";
import { volumeBlocker } from "../operations/sources.ts";
import { promote, promotionWrites } from "../replicas/promote.ts";
import { promotionsOn } from "../replicas/promotion.ts";
import type { FailoverGroup } from "./group.ts";
import { lostBy } from "./lost-writes.ts";

/** Does nothing until the standby has reported and any move has failed. Returns false if the transaction is full. */
export function takeOver(tx: WriteTx, { homes }: FailoverGroup, protection: VolumeProtection): boolean {
  const standby = tx.nodes.get(protection.standbyNodeId);
  const isBlocked = homes.some((home) => {
    const overrides = isPausedByMove(tx, home) ? (["activation"] as const) : [];
    return volumeBlocker(tx, { kind: "failover", volume: home.name, isAutomatic: true, overrides }) !== undefined;
  });
  const promotions = standby === undefined || isBlocked ? "" : promotionsOn(tx, homes, standby);
  if (typeof promotions === "string") return true;
  // The largest group needs more than a pass's share of the transaction.
  if (!tx.fits(DEFAULTS.transactionChangesMax, promotionWrites(tx, promotions))) return false;
  for (const promotion of promotions)
    tx.volumes.update({
      ...promotion.source,
      protection: undefined,
      lostWrites: lostBy(promotion, protection, tx.atMs),
    });
  promote(tx, promotions, ({ homeOf }) => homeOf);
  return true;
}
