// Cancels a failover whose replicas have not all been promoted yet.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { awaitsActivation, diskStateOf, epochOf } from "../../../../proto/model/volume/epoch.ts";
import { isReplica } from "../../../../proto/model/volume/replica-health.ts";
import type { WriteTx } from "../../../store/tx.ts";
import { hostOf } from "../../../volumes/copies.ts";
import { relativesOf } from "../../../volumes/epochs/blocked.ts";
import { canUndo, undoActivation } from "../../../volumes/epochs/undo.ts";
import { withCompanions } from "../../../volumes/replicas/desired.ts";

export function awaitsPromotion(copy: NormalizedVolumeCopy): boolean {
  return awaitsActivation(copy) && copy.activation?.stagedId === "" && diskStateOf(copy) === VolumeDisk_State.REPLICA;
}

/** Also takes back the other volumes of the same tasks. Throws FailedPrecondition. */
export function cancelFailover(tx: WriteTx, replica: NormalizedVolumeCopy): void {
  const copies = withCompanions(tx, replica);
  if (!canUndo(tx, copies))
    throw preconditionError(
      `the failover of volume ${replica.name} cannot be cancelled: tasks may already have written on ${hostOf(tx, replica)}`,
    );
  // No copy is retired before its successor is active, so the old home still has its mark. An earlier home may
  // have one too, but is behind the replicas.
  const newest = Math.max(...[replica, ...relativesOf(tx, replica)].map(({ disk }) => disk?.epoch ?? 0));
  const [home] = relativesOf(tx, replica)
    .filter((copy) => copy.retirement !== undefined && !isReplica(copy) && epochOf(copy) >= newest)
    .sort((a, b) => epochOf(b) - epochOf(a));
  for (const copy of copies)
    undoActivation(tx, { copy, previous: relativesOf(tx, copy).find(({ nodeId }) => nodeId === home?.nodeId) });
}
