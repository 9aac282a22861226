// Arms and disarms the lease of a failover group at its home's request, which names the group's first volume.
// Invariant: a lease is created, armed and removed in that order, and its ID is never reused. So a late or repeated
// request cannot arm a lease that its home has given up.

import { preconditionError, unavailable } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import type { DisarmVolumeLeaseResponse, VolumeJob, VolumeLeaseRequest } from "../../../../proto/gen/volume-jobs.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { withCause } from "../../../../proto/model/users/hidden.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";
import { isOutdated } from "../epochs/blocked.ts";

const REASON_LENGTH_MAX = 500;

/** The problem of a volume that lacks only an armed lease. `cause` is a node's text, or empty. */
export function notArmed(cause: string): string {
  const summary = "it is waiting for a lease from its standby";
  return cause === "" ? summary : withCause(summary, cause);
}

export function isLease({ work }: VolumeJob): boolean {
  return work?.$case === "lease";
}

/** The lease that covers the copy. There is at most one. */
export function leaseOf(
  tx: ReadTx,
  { name, nodeId }: Pick<NormalizedVolumeCopy, "name" | "nodeId">,
): NormalizedVolumeJob | undefined {
  return tx.volumeJobs.byPeer(nodeId).find((job) => isLease(job) && leasedNames(job).includes(name));
}

export function leasedNames({ volume, work }: VolumeJob): readonly string[] {
  return [volume, ...(work?.$case === "lease" ? work.value.others.map(({ name }) => name) : [])];
}

/** The records of the lease's volumes on its home's node. */
export function leasedCopies(tx: ReadTx, lease: VolumeJob): readonly NormalizedVolumeCopy[] {
  return leasedNames(lease).flatMap((name) => tx.volumes.get(copyId({ name, nodeId: lease.peerNodeId })) ?? []);
}

export function armLease(tx: WriteTx, nodeId: string, { leaseId, volume: name }: VolumeLeaseRequest): void {
  const lease = leaseOf(tx, { name, nodeId });
  if (lease?.id !== leaseId) throw preconditionError("the leader has ended the lease", because("lease-ended"));
  tx.volumeJobs.update({ ...lease, armed: true });
}

export function disarmLease(tx: WriteTx, nodeId: string, request: VolumeLeaseRequest): DisarmVolumeLeaseResponse {
  const { leaseId, planned, standbyNodeId, volume: name } = request;
  // A restored state may lack a failover that happened after its backup. The epochs of the two copies reveal that, so
  // both nodes must report them first, unless they are down.
  for (const node of [nodeId, standbyNodeId].flatMap((id) => tx.nodes.get(id) ?? []))
    if (node.volumesUnreported && !isDown(node))
      throw unavailable(`the restored cluster is waiting for a volume report from ${nodeName(node)}`);
  if (leaseOf(tx, { name, nodeId })?.id === leaseId) tx.volumeJobs.remove(leaseId);
  const copy = tx.volumes.get(copyId({ name, nodeId }));
  if (copy === undefined || isOutdated(tx, copy)) return { replaced: copy !== undefined };
  const { protection } = copy;
  const ends = (protection?.problem === "" || protection?.isBehind === true) && leaseOf(tx, copy) === undefined;
  const disarmReason = sanitizeLine(request.reason.slice(0, REASON_LENGTH_MAX)).toWellFormed();
  const change = {
    problem: notArmed(disarmReason),
    disarmReason,
    sinceMs: tx.atMs,
    lost: !planned,
    isBehind: undefined,
  };
  // It is written even if unchanged, because only a commit proves that no later leader has promoted the standby.
  tx.volumes.update({ ...copy, protection: ends ? { ...protection, ...change } : protection });
  return { replaced: false };
}
