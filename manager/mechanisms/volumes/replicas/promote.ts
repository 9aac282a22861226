// Promotes replicas in place of their sources, for manual and automatic failovers. The passes then replace the tasks.

import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { isVolumeReplica } from "../../../../proto/model/volume/replica-health.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { activateCopy, activationWrites } from "../epochs/activate.ts";
import { expireJobOf } from "../failover/expiry.ts";
import { leaseOf } from "../failover/leases.ts";
import { isVolumeReplicaJob } from "./jobs.ts";
import type { Promotion } from "./promotion.ts";

export function promote(
  tx: WriteTx,
  promotions: readonly Promotion[],
  servicesOf: (source: NormalizedVolumeCopy) => readonly string[],
): void {
  const waits = promotions.map(({ source }) => leaseOf(tx, source)?.armed);
  for (const { id } of endedJobs(tx, promotions)) tx.volumeJobs.remove(id);
  for (const [index, { replica, source }] of promotions.entries()) {
    const replaces = isVolumeReplica(source) ? [] : [source];
    activateCopy(tx, replica, { services: servicesOf(source), replaces, awaitsLease: waits[index], now: tx.atMs });
  }
}

/** The objects that `promote` would write for the sources' own services. */
export function promotionWrites(tx: WriteTx, promotions: readonly Promotion[]): readonly { readonly id: string }[] {
  const activations = promotions.flatMap(({ replica, source }) =>
    activationWrites(tx, replica, { services: source.homeOf, now: tx.atMs }),
  );
  return [...activations, ...endedJobs(tx, promotions)];
}

/** The replica pass removes the jobs of the other replicas, for which a large group leaves no room. */
function endedJobs(tx: ReadTx, promotions: readonly Promotion[]): readonly NormalizedVolumeJob[] {
  const jobs = promotions.flatMap(({ replica, source }) => {
    const lease = leaseOf(tx, source);
    const own = tx.volumeJobs
      .byOwner(source.id)
      .filter((job) => isVolumeReplicaJob(job) && [replica.nodeId, source.nodeId].includes(job.nodeId));
    return [...own, lease, lease && expireJobOf(tx, lease)].filter((job) => job !== undefined);
  });
  return [...new Set(jobs)];
}
