// Promotes a replica in place of its source, for manual and automatic failovers. The passes then replace the tasks.

import { isVolumeReplica } from "../../../../proto/model/volume/replica-health.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { activateCopy } from "../epochs/activate.ts";
import { isLease, leaseOf } from "../failover/leases.ts";
import { isVolumeReplicaJob } from "./jobs.ts";
import type { Promotion } from "./promotion.ts";

export function promote(tx: WriteTx, { replica, source }: Promotion, services: readonly string[]): void {
  const awaitsLease = leaseOf(tx, source)?.armed;
  for (const job of tx.volumeJobs.byOwner(source.id))
    if (isVolumeReplicaJob(job) || isLease(job)) tx.volumeJobs.remove(job.id);
  activateCopy(tx, replica, { services, replaces: isVolumeReplica(source) ? [] : [source], awaitsLease, now: tx.atMs });
}
