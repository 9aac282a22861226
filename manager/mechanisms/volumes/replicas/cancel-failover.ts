// Cancels a failover whose replicas have not all been promoted yet. An intact old home outranks a promotion that was
// done but not reported. Without one, the failover stays pending until the node has said whether it is too late.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import {
  awaitsActivation,
  epochOf,
  CANCELLED_PROMOTION,
  awaitsCancellation,
  awaitsPromotion,
} from "../../../../proto/model/volume/epoch.ts";
import { isVolumeReplica } from "../../../../proto/model/volume/replica-health.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { hostOf } from "../copies.ts";
import { activationWrites } from "../epochs/activate.ts";
import { relativesOf } from "../epochs/blocked.ts";
import { activationErrorOf, epochJobsOf } from "../epochs/jobs.ts";
import { canUndo, isIntact, isUndoSuspended, undoActivation } from "../epochs/undo.ts";
import { withCompanions } from "./companions.ts";
import { checkVolumeStart } from "../operations/sources.ts";

/** Also takes back the other volumes of the same tasks. Throws FailedPrecondition. */
export function cancelFailover(tx: WriteTx, replica: NormalizedVolumeCopy): void {
  if (takeBack(tx, replica)) return;
  checkVolumeStart(tx, { kind: "activation", volume: replica.name });
  throw preconditionError(
    `the failover of volume ${replica.name} is still pending, but it is too late to cancel: ${hostOf(tx, replica)} may already have promoted a volume of its tasks`,
  );
}

/** If it is too late for one volume of a task, all of them are promoted. Returns false if the transaction is full. */
export function continueCancellation(tx: WriteTx, replica: NormalizedVolumeCopy, limit: number): boolean {
  const copies = withCompanions(tx, replica);
  if (isUndoSuspended(tx, copies)) return true;
  const writes = copies.flatMap((copy) =>
    activationWrites(tx, copy, { services: [], replaces: relativesOf(tx, copy), now: tx.atMs }),
  );
  if (!tx.fits(limit, writes)) return false;
  if (!takeBack(tx, replica)) for (const copy of copies.filter(awaitsCancellation)) setStagedId(tx, copy, "");
  return true;
}

/** Takes one step. Returns false if it is too late. */
function takeBack(tx: WriteTx, replica: NormalizedVolumeCopy): boolean {
  const copies = withCompanions(tx, replica);
  const homeId = oldHomeOf(tx, replica)?.nodeId;
  const pairs = copies.map((copy) => ({ copy, previous: relativesOf(tx, copy).find((o) => o.nodeId === homeId) }));
  const irreversible = pairs.flatMap(({ copy, previous }) => (previous && isIntact(tx, previous) ? [] : copy));
  if (!canUndo(tx, copies) || !irreversible.every(awaitsActivation)) return false;
  const isConfirmed = irreversible.every((copy) => awaitsCancellation(copy) && activationErrorOf(tx, copy) !== "");
  if (isConfirmed || tx.nodes.get(replica.nodeId) === undefined) for (const pair of pairs) undoActivation(tx, pair);
  else for (const copy of copies.filter(awaitsPromotion)) setStagedId(tx, copy, CANCELLED_PROMOTION);
  return true;
}

/**
 * Finds the home from before the failover. No copy is retired before its successor is active, so that home still has
 * its `retirement`. An earlier home may have one too, but its epoch is behind the replicas'. A home that took back an
 * earlier failover ranks above that failover's epoch, even if its disk does not show that.
 */
function oldHomeOf(tx: ReadTx, replica: NormalizedVolumeCopy): NormalizedVolumeCopy | undefined {
  const newest = Math.max(...[replica, ...relativesOf(tx, replica)].map(({ disk }) => disk?.epoch ?? 0));
  const rankOf = (copy: NormalizedVolumeCopy): number => Math.max(epochOf(copy), (copy.undoneEpoch ?? -1) + 1);
  return relativesOf(tx, replica)
    .filter((copy) => copy.retirement !== undefined && !isVolumeReplica(copy) && rankOf(copy) >= newest)
    .sort((a, b) => rankOf(b) - rankOf(a))[0];
}

/** The epoch pass then creates the new job. */
function setStagedId(tx: WriteTx, copy: NormalizedVolumeCopy, stagedId: string): void {
  if (copy.activation === undefined || copy.activation.stagedId === stagedId) return;
  for (const { id } of epochJobsOf(tx, copy)) tx.volumeJobs.remove(id);
  tx.volumes.update({ ...copy, activation: { ...copy.activation, stagedId } });
}
