// Decides when the standby of a down home takes over. For a short lease, only the standby knows when the lease has
// expired and whether its replicas are recent enough, so an expire job asks it. Read-only.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { VolumeJob } from "../../../../proto/gen/volume-jobs.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { hasFailed, hasSucceeded } from "../../../../proto/model/volume/jobs.ts";
import { FAILOVER_AFTER_DAEMON_MS, FAILOVER_AFTER_MS } from "../../../../proto/model/volume/lease.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";
import type { DesiredJob } from "../replicas/desired-job.ts";
import { leasedNames } from "./leases.ts";

/** About how long a short lease outlasts its home's being marked as down. It is only shown and used in predictions. */
const EXPECTED_EXPIRY_MS = 10_000;

export interface Expiry {
  /** The stored expire job, if it stays. */
  readonly kept?: NormalizedVolumeJob | undefined;
  readonly created?: DesiredJob | undefined;
  /** When the failover is expected. */
  readonly atMs?: UnixMs;
  /** When the result may change without an event. */
  readonly wakeAtMs?: UnixMs | undefined;
  /** The standby may be promoted now. */
  readonly isDue?: boolean;
  /** Why the standby has declined. */
  readonly error?: string;
}

export function isExpireJob({ work }: VolumeJob): boolean {
  return work?.$case === "expireLease";
}

export function expireJobOf(tx: ReadTx, { id, ownerId }: NormalizedVolumeJob): NormalizedVolumeJob | undefined {
  return tx.volumeJobs.byOwner(ownerId).find(({ work }) => work?.$case === "expireLease" && work.value.leaseId === id);
}

/** Whether the standby may have stopped granting the lease for good. */
export function isRevoked(tx: ReadTx, lease: NormalizedVolumeJob): boolean {
  const job = expireJobOf(tx, lease);
  return job !== undefined && (hasSucceeded(job) || (revokes(job) && !hasFailed(job)));
}

/** For an armed lease whose standby could take over. */
export function planExpiry(tx: ReadTx, lease: NormalizedVolumeJob, stalls: Stalls): Expiry {
  const node = tx.nodes.get(lease.peerNodeId);
  if (node === undefined || !isDown(node)) return {};
  const revokeAtMs = revocationTime(node, stalls);
  const isLate = revokeAtMs <= stalls.now;
  if (lease.work?.$case !== "lease" || lease.work.value.isShort !== true)
    return { atMs: revokeAtMs, wakeAtMs: isLate ? undefined : revokeAtMs, isDue: isLate };
  const { downAtMs = 0, hostAnswers = false } = node.status;
  const atMs = (hostAnswers ? revokeAtMs : downAtMs) + EXPECTED_EXPIRY_MS;
  const stored = expireJobOf(tx, lease);
  if (stored !== undefined && hasSucceeded(stored)) return { kept: stored, atMs, isDue: true };
  if (stored !== undefined && hasFailed(stored) && !hasCaughtUp(tx, lease, stored))
    return { kept: stored, error: stored.status.error };
  const times = { atMs, wakeAtMs: [atMs, revokeAtMs].sort((a, b) => a - b).find((each) => each > stalls.now) };
  if (hostAnswers && !isLate) return times;
  if (stored !== undefined && !hasFailed(stored) && (revokes(stored) || !isLate)) return { ...times, kept: stored };
  const { id: leaseId, nodeId, ownerId, volume } = lease;
  const work = { $case: "expireLease", value: { leaseId, revokes: isLate } } as const;
  return { ...times, created: { volume, ownerId, nodeId, peerNodeId: "", work } };
}

function revokes({ work }: VolumeJob): boolean {
  return work?.$case === "expireLease" && work.value.revokes;
}

/** A home that is cut off only from the managers still replicates. */
function hasCaughtUp(tx: ReadTx, lease: NormalizedVolumeJob, failed: NormalizedVolumeJob): boolean {
  const replicas = leasedNames(lease).flatMap((name) => tx.volumes.get(copyId({ name, nodeId: lease.nodeId })) ?? []);
  return lease.status.isBehind !== true && replicas.some(({ meta }) => meta.updatedAtMs > failed.meta.updatedAtMs);
}

/** A home that an earlier leader marked as down gets time to find this one, because the clock excludes outages. */
function revocationTime({ status: { downAtMs = 0, hostAnswers } }: NormalizedNode, stalls: Stalls): UnixMs {
  const waitMs = hostAnswers === true ? FAILOVER_AFTER_DAEMON_MS : FAILOVER_AFTER_MS;
  return stalls.deadline({ fromMs: downAtMs, limitMs: waitMs });
}
