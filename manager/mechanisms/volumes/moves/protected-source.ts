// Says when the source of a move keeps its lease and its replicas although no task may use it. Its data is still
// current then, and the guard still enforces the lease, so the loss of its node is an ordinary failover.

import { VolumeMove_Phase } from "../../../../proto/gen/volume-moves.ts";
import { VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { awaitsActivation, epochOf } from "../../../../proto/model/volume/epoch.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";
import { awaitsOperation } from "../epochs/blocked.ts";
import { leaseOf } from "../failover/leases.ts";

const { ACTIVE, SEALED } = VolumeDisk_State;

/** Whether a home with an armed lease is sealed for a final copy, or waits for the activation that unseals it. */
export function isPausedByMove(tx: ReadTx, home: NormalizedVolumeCopy): boolean {
  const { activation, disk } = home;
  if (disk === undefined || (disk.state !== SEALED && disk.state !== ACTIVE)) return false;
  const isPaused = awaitsActivation(home)
    ? activation?.stagedId === "" && activation.lineage === disk.lineage
    : disk.state === SEALED && awaitsOperation(tx, home);
  return isPaused && leaseOf(tx, home)?.armed === true;
}

/** The epoch of the home's replicate jobs. An activation that unseals it counts only once it is on disk. */
export function servedEpochOf(tx: ReadTx, home: NormalizedVolumeCopy): number {
  return isPausedByMove(tx, home) ? (home.disk?.epoch ?? 0) : epochOf(home);
}

/**
 * The epoch in the home's lease. Unsealing changes no data, and the standby of a short lease also counts the transfers of
 * later epochs. So an armed one keeps its epoch, because replacing it would interrupt the protection.
 */
export function leasedEpochOf(tx: ReadTx, home: NormalizedVolumeCopy): number {
  const lease = leaseOf(tx, home);
  const work = lease?.armed === true && lease.work?.$case === "lease" ? lease.work.value : undefined;
  if (work?.isShort !== true || home.activation?.stagedId !== "") return servedEpochOf(tx, home);
  return work.others.find(({ name }) => name === home.name)?.epoch ?? work.epoch;
}

/** Whether the home has a standby, which cannot take over yet. */
export function awaitsProtection({ protection }: NormalizedVolumeCopy): boolean {
  return protection !== undefined && protection.standbyNodeId !== "" && protection.problem !== "";
}

/** Whether a committed move may still return to this copy, which therefore keeps its armed lease and its jobs. */
export function mayBeReturnedTo(tx: ReadTx, copy: NormalizedVolumeCopy | undefined): boolean {
  if (copy?.retirement === undefined || leaseOf(tx, copy)?.armed !== true) return false;
  return tx.volumeMoves.bySource(copy.nodeId).some((move) => move.volumes.includes(copy.name) && isArriving(tx, move));
}

/** Whether the move is committed, and its target has yet to activate a volume. */
export function isArriving(tx: ReadTx, { phase, targetNodeId, volumes }: NormalizedVolumeMove): boolean {
  const arrived = volumes.flatMap((name) => tx.volumes.get(copyId({ name, nodeId: targetNodeId })) ?? []);
  return phase === VolumeMove_Phase.STARTING && arrived.some(awaitsActivation);
}
