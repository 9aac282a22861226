// Follows the writes that an automatic failover left on the old home, until the snapshot that holds them is deleted.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { LostWrites, VolumeProtection } from "../../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isHome } from "../copies.ts";
import type { Promotion } from "../replicas/promotion.ts";

export function lostBy({ replica, source }: Promotion, protection: VolumeProtection, now: UnixMs): LostWrites {
  const fromMs = replica.disk?.replicatedAtMs ?? 0;
  const { group, maxLossMs, standbyHostname } = protection;
  // A home that was waiting to be unsealed never got its latest epoch.
  const epoch = source.disk?.epoch ?? 0;
  return { fromMs, toMs: fromMs + maxLossMs, failedOverAtMs: now, standbyHostname, epoch, snapshotId: "", group };
}

/** Returns undefined once nothing is left to recover, or if the failover was cancelled. */
export function currentLostWrites(tx: ReadTx, copy: NormalizedVolumeCopy): LostWrites | undefined {
  const { disk, lostWrites: lost } = copy;
  if (lost === undefined || tx.nodes.get(copy.nodeId) === undefined) return undefined;
  const snapshotId = disk?.kept?.ids[lost.epoch];
  if (snapshotId !== undefined) return { ...lost, snapshotId };
  if (lost.snapshotId !== "") return disk !== undefined && disk.kept === undefined ? lost : undefined;
  if (isHome(copy) || (disk?.kept !== undefined && disk.epoch !== lost.epoch)) return undefined;
  // A transfer may have finished just before the failover, and been reported after it.
  const promoted = tx.volumes.byName(copy.name).find((other) => isHome(other) && other.disk?.epoch === lost.epoch);
  const laterMs = Math.max(0, (promoted?.disk?.replicatedAtMs ?? 0) - lost.fromMs);
  return { ...lost, fromMs: lost.fromMs + laterMs, toMs: lost.toMs + laterMs };
}
