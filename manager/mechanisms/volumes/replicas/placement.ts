// Chooses the nodes that keep a volume's replicas. Read-only.
// Invariant: a replicate job is given up only when enough other replicas are complete, when it has nothing to lose, or
// when its node may no longer get the data.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import { isDown, zoneOf } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { diskStateOf, lineageOf } from "../../../../proto/model/volume/epoch.ts";
import { hasFailed } from "../../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { isVolumeReplica, replicaAgeLimitMs } from "../../../../proto/model/volume/replica-health.ts";
import type { SizedOptions } from "../../../../proto/model/volume/sized.ts";
import { hasBtrfs, isAvailable } from "../../placement/filters.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId, copyOn, isHome } from "../copies.ts";
import { awaitedReports } from "../epochs/conflicts.ts";
import { epochJobsOf } from "../epochs/jobs.ts";
import { type DataRule, lastingNeeds, ruleOf, unmetNeed, whyCannotTakeOver, whyExcluded } from "../placement/rule.ts";
import { linkedHomes } from "./companions.ts";

/** How long a replica's node may be down, or its transfers fail, before another node gets a replica. */
export const REPLACE_AFTER_MS = 600_000;
/** Failing jobs are kept, so that their nodes are not chosen again, up to this many. */
const FAILING_MAX = 3;
/** The rank of a node that has nothing to build on. */
const NEW_COPY_COST = 3;

export interface Replicated {
  readonly home: NormalizedVolumeCopy;
  readonly options: SizedOptions;
  /** The home's replicate jobs. */
  readonly jobs: readonly NormalizedVolumeJob[];
  /** The node to which the volume is being moved. Its copy belongs to the move, unless it may be the standby. */
  readonly moveTargetId: string | undefined;
}

type Ruled = Replicated & { readonly rule: DataRule };

interface Candidate {
  readonly id: string;
  readonly zone: string | undefined;
  readonly cost: number;
  /** Whether the volume's tasks would fit beside the node's own. */
  readonly fits: boolean;
  readonly load: number;
}

export interface VolumeReplicaPlacement {
  readonly nodeIds: readonly string[];
  /** When the result may change without an event. */
  readonly recheckAtMs: UnixMs;
}

export function placeVolumeReplicas(tx: ReadTx, volume: Replicated, stalls: Stalls): VolumeReplicaPlacement {
  const { now } = stalls;
  const replicated = { ...volume, rule: ruleOf(tx, volume.home) };
  const { home, moveTargetId, options, rule } = replicated;
  const isTargetComplete = moveTargetId !== undefined && isComplete(tx, home, moveTargetId);
  // A lease needs replication until the move has ended. The node receives the two kinds of transfer in turn.
  const keepsTarget =
    isTargetComplete && options.maxLossMs !== undefined && volume.jobs.some(({ nodeId }) => nodeId === moveTargetId);
  const desired = options.replicas - (isTargetComplete && !keepsTarget ? 2 : 1);
  const holders = replicated.jobs
    .filter(({ nodeId }) => (keepsTarget || nodeId !== moveTargetId) && mayReceive(tx, rule, nodeId))
    .map((job) => ({
      job,
      until: goodUntil(tx, replicated, job, stalls),
      isComplete: isComplete(tx, home, job.nodeId),
    }))
    .sort((a, b) => Number(b.isComplete) - Number(a.isComplete) || a.job.meta.createdAtMs - b.job.meta.createdAtMs);
  const good = holders.filter(({ until }) => until > now);
  const best = good.slice(0, Math.max(0, desired));
  const isEnough = best.length >= desired && best.every((holder) => holder.isComplete);
  const failing = holders.filter((holder) => holder.until <= now && !holder.isComplete);
  const kept = isEnough ? best : holders.filter((holder) => !failing.slice(0, -FAILING_MAX).includes(holder));
  const zones = [home, ...best.map(({ job }) => job)].flatMap(({ nodeId }) => tx.nodes.get(nodeId) ?? []).map(zoneOf);
  const chosen = best.length < desired ? choose(candidates(tx, replicated), zones, desired - best.length) : [];
  const added = chosen.filter((nodeId) => !isBeingRetired(tx, home, nodeId));
  return {
    nodeIds: [...kept.map(({ job }) => job.nodeId), ...added],
    recheckAtMs: Math.min(Infinity, ...good.map(({ until }) => until)),
  };
}

/** Whether the node may get new data. A node that only lacks room for the task keeps its job until it is replaced. */
function mayReceive(tx: ReadTx, rule: DataRule, nodeId: string): boolean {
  const node = tx.nodes.get(nodeId);
  return node !== undefined && lastingNeeds(tx, rule).every((needs) => unmetNeed(needs, node) === undefined);
}

/** Whether the services of the home could run on the node after a failover. */
function couldRunOn(tx: ReadTx, { home, rule }: Ruled, node: NormalizedNode): boolean {
  // The services were removed before their needs could be recorded, so no new node gets the data.
  const isUnknown = isHome(home) && rule.users.length + rule.inherited.length === 0;
  if (isUnknown && lineageOf(copyOn(tx, node, home.name)) !== lineageOf(home)) return false;
  return hasBtrfs(node) && whyExcluded(tx, rule, node) === undefined;
}

function isComplete(tx: ReadTx, home: NormalizedVolumeCopy, nodeId: string): boolean {
  return replicatedAt(tx, home, nodeId) > 0;
}

function replicatedAt(tx: ReadTx, home: NormalizedVolumeCopy, nodeId: string): UnixMs {
  const copy = tx.volumes.get(copyId({ name: home.name, nodeId }));
  const isOwn = copy !== undefined && isVolumeReplica(copy) && lineageOf(copy) === lineageOf(home);
  return isOwn ? (copy.disk?.replicatedAtMs ?? 0) : 0;
}

/** Until when the job counts as one of the replicas: Infinity if nothing is wrong with it. */
function goodUntil(tx: ReadTx, replicated: Ruled, job: NormalizedVolumeJob, stalls: Stalls): UnixMs {
  const { home, options } = replicated;
  const node = tx.nodes.get(job.nodeId);
  if (node === undefined || node.spec.availability === NodeSpec_Availability.DRAIN) return -Infinity;
  if (!couldRunOn(tx, replicated, node) || hasFailed(job)) return -Infinity;
  if (isDown(node)) return stalls.deadline({ fromMs: node.status.downAtMs ?? 0, limitMs: REPLACE_AFTER_MS });
  const source = tx.nodes.get(home.nodeId);
  // No other node would do better while the home is unavailable.
  if (job.status.error === "" || source?.status.state !== NodeStatus_State.READY) return Infinity;
  // The time of the last transfer is from a node's clock, which may be ahead.
  const since = [Math.min(replicatedAt(tx, home, node.id), stalls.now), job.meta.createdAtMs, source.meta.updatedAtMs];
  const limitMs = Math.max(REPLACE_AFTER_MS, replicaAgeLimitMs(options.replicaIntervalMs));
  return stalls.deadline({ fromMs: Math.max(...since), limitMs });
}

/** `zones` are those of the other copies. The zone matters more than room, which can be made after a failure. */
function choose(from: readonly Candidate[], zones: readonly Candidate["zone"][], count: number): readonly string[] {
  const copiesNear = ({ zone }: Candidate): number => zones.filter((each) => each === zone).length;
  const [first, ...rest] = from.toSorted(
    (a, b) =>
      a.cost - b.cost ||
      copiesNear(a) - copiesNear(b) ||
      Number(b.fits) - Number(a.fits) ||
      a.load - b.load ||
      (a.id < b.id ? -1 : 1),
  );
  return first === undefined || count === 0 ? [] : [first.id, ...choose(rest, [...zones, first.zone], count - 1)];
}

/** The nodes that could take a new replica. */
function candidates(tx: ReadTx, replicated: Ruled): readonly Candidate[] {
  const { home, jobs, moveTargetId } = replicated;
  if (tx.nodes.get(home.nodeId)?.status.state !== NodeStatus_State.READY || home.missing) return [];
  // A recorded replica may have become the newest copy since the restored state was saved.
  if (awaitedReports(tx) !== undefined) return [];
  const others = tx.volumeJobs.byVolume(home.name).filter((job) => job.ownerId !== home.id && job.peerNodeId !== "");
  const taken = new Set([home.nodeId, moveTargetId, ...[...jobs, ...others].map(({ nodeId }) => nodeId)]);
  // The volumes of linked tasks can fail over only to a node that has a replica of each.
  const beside = linkedHomes(tx, home).flatMap(({ id }) => tx.volumeJobs.byOwner(id).map(({ nodeId }) => nodeId));
  const costOf = (id: string): number => costOn(tx, home, id) - (beside.includes(id) ? NEW_COPY_COST + 1 : 0);
  return tx.nodes
    .all()
    .filter((node) => !taken.has(node.id) && isAvailable(node) && couldRunOn(tx, replicated, node))
    .map((node) => ({
      id: node.id,
      zone: zoneOf(node),
      cost: costOf(node.id),
      fits: whyCannotTakeOver(tx, [home], node) === undefined,
      load: tx.volumeJobs.byNode(node.id).length,
    }))
    .filter(({ cost }) => cost !== Infinity);
}

/** Ranks what the node already has under the volume's name. Infinity if that must not become a replica. */
function costOn(tx: ReadTx, home: NormalizedVolumeCopy, nodeId: string): number {
  const copy = tx.volumes.get(copyId({ name: home.name, nodeId }));
  if (copy === undefined) return NEW_COPY_COST;
  if (lineageOf(copy) !== lineageOf(home) || (copy.disk?.capacityBytes ?? 0) === 0) return Infinity;
  if (isVolumeReplica(copy)) return isComplete(tx, home, nodeId) ? 0 : 1;
  return diskStateOf(copy) === VolumeDisk_State.RETIRED || isBeingRetired(tx, home, nodeId) ? 2 : Infinity;
}

/**
 * Whether the node's copy is being retired. Such a previous home is worth waiting for, because as a replica it needs
 * only the changes and no full transfer.
 */
function isBeingRetired(tx: ReadTx, { name }: NormalizedVolumeCopy, nodeId: string): boolean {
  return epochJobsOf(tx, { id: copyId({ name, nodeId }) }).some(
    ({ status, work }) => work?.$case === "retire" && status.error === "",
  );
}
