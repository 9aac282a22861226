// Computes the jobs that a failover group should have, and the status that lists, alerts and metrics show for each of its
// volumes. Read-only.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import type { LeaseWork } from "../../../../proto/gen/volume-jobs.ts";
import type { VolumeProtection } from "../../../../proto/gen/volumes.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { withCause } from "../../../../proto/model/users/hidden.ts";
import { isFinished } from "../../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { FAILOVER_OPTION } from "../../../../proto/model/volume/sized.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { whyWritersUnknown } from "../epochs/conflicts.ts";
import { leasedEpochOf } from "../moves/protected-source.ts";
import { copyChangeOf } from "../operations/sources.ts";
import { desiredOptionsOf } from "../replicas/desired.ts";
import type { DesiredJob } from "../replicas/desired-job.ts";
import { type Expiry, expireJobOf, isRevoked, planExpiry } from "./expiry.ts";
import { whyDisksPreventFailover } from "./full-disks.ts";
import type { FailoverGroup } from "./group.ts";
import { leaseOf, notArmed } from "./leases.ts";
import { standbyFor } from "./standby.ts";
import { type GatedTx, supportsGroups } from "./support.ts";
import { overriddenOn } from "./take-over.ts";

const BEHIND = `its standby has fallen further behind than ${FAILOVER_OPTION} allows`;
/** How long a short lease outlasts its standby's daemon. */
const STALL_MS_MAX = 60_000;

export interface Plan {
  readonly protection: VolumeProtection;
  /** The stored lease and expire job, if they stay. */
  readonly kept: readonly NormalizedVolumeJob[];
  readonly created: readonly DesiredJob[];
  /** The standby may be promoted now. */
  readonly isDue: boolean;
  /** When the plan may change without an event. */
  readonly wakeAtMs: UnixMs | undefined;
}

interface LeasePlan {
  readonly work: LeaseWork;
  /** Whether the stored lease has that work. */
  readonly isSame: boolean;
  readonly kept: NormalizedVolumeJob | undefined;
  /** The home's node is not ready. */
  readonly isAbsent: boolean;
}

export function planProtection(tx: GatedTx, group: FailoverGroup, stalls: Stalls): Plan {
  const { homes } = group;
  const [owner] = homes;
  const stall = stallOf(tx, owner, stalls.now);
  const choice = stall?.problem ?? standbyFor(tx, group);
  const standby = typeof choice === "string" ? undefined : choice;
  const { isAbsent, isSame, kept, work } = planLease(tx, group, standby ?? stall?.node);
  const armed = kept?.armed === true ? kept : undefined;
  const obstacle = typeof choice === "string" ? choice : whyDelayed(tx, homes);
  const expiry: Expiry = armed !== undefined && obstacle === undefined ? planExpiry(tx, armed, stalls) : {};
  // After an election, the nodes have yet to report. The standby keeps its job meanwhile, so that no time is lost.
  const expireJob = expiry.atMs === undefined && isAbsent ? armed && expireJobOf(tx, armed) : expiry.kept;
  const before = homes.find(({ protection }) => protection !== undefined)?.protection;
  const disarmReason = armed === undefined ? (before?.disarmReason ?? "") : "";
  const declined = expiry.error === undefined ? undefined : withCause("its standby cannot take over", expiry.error);
  const full = isAbsent || standby === undefined ? undefined : whyDisksPreventFailover(tx, homes, standby);
  const lasting = obstacle ?? full ?? (armed === undefined ? notArmed(kept?.status.error || disarmReason) : declined);
  const isBehind = lasting === undefined && armed?.status.isBehind === true;
  const problem = lasting ?? (isBehind ? BEHIND : "");
  const shuttingDown = isShuttingDown(tx, owner.nodeId);
  const isStopping = shuttingDown || isShuttingDown(tx, leaseOf(tx, owner)?.nodeId ?? "");
  const isPlanned = isStopping || !isSame || homes.some(({ name }) => copyChangeOf(tx, name) !== undefined);
  const isUnchanged = before !== undefined && (before.problem === "") === (problem === "");
  const protection = {
    maxLossMs: work.maxLossMs,
    problem,
    standbyNodeId: standby?.id ?? "",
    standbyHostname: standby === undefined ? "" : nodeName(standby),
    sinceMs: isUnchanged ? before.sinceMs : stalls.now,
    lost: isUnchanged ? before.lost : problem !== "" && !isPlanned,
    failoverAtMs: problem === "" ? expiry.atMs : undefined,
    shuttingDown,
    disarmReason,
    group: homes.length > 1 ? homes.map(({ name }) => name) : [],
    ...(isBehind && { isBehind }),
  };
  const own = { volume: owner.name, ownerId: owner.id, peerNodeId: owner.nodeId };
  const lease = standby && ({ ...own, nodeId: standby.id, work: { $case: "lease", value: work } } as const);
  return {
    protection,
    kept: [kept, expireJob].filter((job) => job !== undefined),
    created: [kept === undefined ? lease : undefined, expiry.created].filter((job) => job !== undefined),
    isDue: expiry.isDue === true,
    wakeAtMs: stall?.untilMs ?? expiry.wakeAtMs,
  };
}

function planLease(tx: GatedTx, { homes }: FailoverGroup, standby: NormalizedNode | undefined): LeasePlan {
  const [owner, ...others] = homes;
  const lease = leaseOf(tx, owner);
  const stored = lease?.work?.$case === "lease" ? lease.work.value : undefined;
  const state = tx.nodes.get(owner.nodeId)?.status.state;
  const isAbsent = state !== undefined && state !== NodeStatus_State.READY;
  const desired = {
    maxLossMs: Math.min(...homes.map((home) => desiredOptionsOf(tx, home)?.maxLossMs ?? Infinity)),
    ...(supportsGroups(tx, [owner.nodeId, standby?.id ?? lease?.nodeId ?? ""]) && { isShort: true }),
  };
  // A home whose node is not ready cannot arm a new lease, so the stored one stays even if the standby or the maximum
  // loss changes.
  const work = {
    ...(isAbsent && stored !== undefined ? stored : desired),
    epoch: leasedEpochOf(tx, owner),
    others: others.map((home) => ({ name: home.name, epoch: leasedEpochOf(tx, home) })),
  };
  const isSame = lease?.ownerId === owner.id && equalValues(stored, work);
  const stays = isSame && !isFinished(lease) && (isAbsent || (lease.nodeId === standby?.id && !isRevoked(tx, lease)));
  return { work, isSame, kept: stays ? lease : undefined, isAbsent };
}

/**
 * The standby's keeper grants a short lease without its daemon. Ending the lease would freeze a home whose own daemon
 * stalls too, so it stays for a while.
 */
function stallOf(
  tx: ReadTx,
  owner: NormalizedVolumeCopy,
  now: UnixMs,
): { readonly node: NormalizedNode; readonly problem: string; readonly untilMs: UnixMs } | undefined {
  const { armed, nodeId = "", work } = leaseOf(tx, owner) ?? {};
  const node =
    armed === true && work?.$case === "lease" && work.value.isShort === true ? tx.nodes.get(nodeId) : undefined;
  if (node === undefined || !isDown(node) || node.status.hostAnswers !== true) return undefined;
  const untilMs = (node.status.downAtMs ?? 0) + STALL_MS_MAX;
  const problem = `the daemon of its standby ${nodeName(node)} does not respond`;
  return untilMs > now && !node.description.shuttingDown ? { node, problem, untilMs } : undefined;
}

function whyDelayed(tx: ReadTx, homes: readonly NormalizedVolumeCopy[]): string | undefined {
  const changes = homes.flatMap((home) => copyChangeOf(tx, home.name, ["move", ...overriddenOn(tx, home)]) ?? []);
  return whyWritersUnknown(tx) ?? changes[0]?.summary;
}

function isShuttingDown(tx: ReadTx, nodeId: string): boolean {
  return tx.nodes.get(nodeId)?.description.shuttingDown === true;
}
