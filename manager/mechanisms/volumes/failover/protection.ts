// Computes the lease that a home should have, and the status that lists, alerts and metrics show for it. Read-only.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import type { VolumeProtection } from "../../../../proto/gen/volumes.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isFinished } from "../../../../proto/model/volume/jobs.ts";
import { FAILOVER_AFTER_DAEMON_MS, FAILOVER_AFTER_MS } from "../../../../proto/model/volume/lease.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { whyWritersUnknown } from "../epochs/conflicts.ts";
import { isPausedByMove, mayBeReturnedTo, servedEpochOf } from "../moves/protected-source.ts";
import { desiredOptionsOf } from "../replicas/desired.ts";
import type { DesiredJob } from "../replicas/desired-job.ts";
import { leaseOf, notArmed } from "./leases.ts";
import { standbyFor } from "./standby.ts";
import { copyChangeOf } from "../operations/sources.ts";

export interface Plan {
  readonly protection?: VolumeProtection;
  /** The stored lease, if it stays. */
  readonly kept?: NormalizedVolumeJob | undefined;
  readonly created?: DesiredJob | undefined;
}

export function planProtection(tx: ReadTx, home: NormalizedVolumeCopy, stalls: Stalls): Plan {
  const desiredMs = desiredOptionsOf(tx, home)?.maxLossMs;
  if (desiredMs === undefined) return mayBeReturnedTo(tx, home) ? { kept: leaseOf(tx, home) } : {};
  const node = tx.nodes.get(home.nodeId);
  const shuttingDown = node?.description.shuttingDown === true;
  const choice = standbyFor(tx, home);
  const standby = typeof choice === "string" ? undefined : choice;
  const lease = leaseOf(tx, home);
  // A home whose node is not ready cannot arm a new lease, so the stored one stays even if the standby or the maximum
  // loss changes.
  const isAbsent = node !== undefined && node.status.state !== NodeStatus_State.READY;
  const maxLossMs = isAbsent && lease?.work?.$case === "lease" ? lease.work.value.maxLossMs : desiredMs;
  const work = { $case: "lease", value: { epoch: servedEpochOf(tx, home), maxLossMs, others: [] } } as const;
  const isSame = lease !== undefined && equalValues(lease.work, work);
  const kept = isSame && !isFinished(lease) && (isAbsent || lease.nodeId === standby?.id) ? lease : undefined;
  const change = copyChangeOf(tx, home.name, isPausedByMove(tx, home) ? ["move", "activation"] : ["move"]);
  const delay = whyWritersUnknown(tx) ?? change?.summary;
  const before = home.protection;
  const disarmReason = kept?.armed === true ? "" : (before?.disarmReason ?? "");
  const unarmed = kept?.armed === true ? "" : notArmed(kept?.status.error || disarmReason);
  const problem = typeof choice === "string" ? choice : (delay ?? unarmed);
  const isStopping = shuttingDown || tx.nodes.get(lease?.nodeId ?? "")?.description.shuttingDown === true;
  const isPlanned = isStopping || !isSame || copyChangeOf(tx, home.name) !== undefined;
  const isUnchanged = before !== undefined && (before.problem === "") === (problem === "");
  const protection = {
    maxLossMs,
    problem,
    standbyNodeId: standby?.id ?? "",
    standbyHostname: standby === undefined ? "" : nodeName(standby),
    sinceMs: isUnchanged ? before.sinceMs : stalls.now,
    lost: isUnchanged ? before.lost : problem !== "" && !isPlanned,
    failoverAtMs: problem === "" && node !== undefined && isDown(node) ? failoverTime(node, stalls) : undefined,
    shuttingDown,
    disarmReason,
  };
  if (kept !== undefined || standby === undefined) return { protection, kept };
  const created = { volume: home.name, ownerId: home.id, nodeId: standby.id, peerNodeId: home.nodeId, work };
  return { protection, created };
}

/** A home that an earlier leader marked as down gets time to find this one, because the clock excludes outages. */
function failoverTime({ status: { downAtMs = 0, hostAnswers } }: NormalizedNode, stalls: Stalls): UnixMs {
  const waitMs = hostAnswers === true ? FAILOVER_AFTER_DAEMON_MS : FAILOVER_AFTER_MS;
  return stalls.deadline({ fromMs: downAtMs, limitMs: waitMs });
}
