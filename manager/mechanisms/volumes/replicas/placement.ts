// Chooses the nodes that keep a volume's replicas, which are the same for all volumes of a failover group. Read-only.
// Invariant: a replicate job is given up only when enough other replicas are complete, when it has nothing to lose, or
// when its node may no longer get the data.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import { hasRunOutOfSpace, isLowOnDisk } from "../../../../proto/model/node-health.ts";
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
import { linkedHomes } from "../links/homes.ts";
import { type DataRule, lastingNeeds, ruleOf, unmetNeed, whyCannotTakeOver, whyExcluded } from "../placement/rule.ts";
import { VOLUME_CONVERSION } from "../../../../proto/model/features.ts";
import { isMigrated } from "../../../../proto/model/migrated.ts";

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

interface Ruled extends Replicated {
  readonly rule: DataRule;
  /** How many nodes should have a replicate job. */
  readonly desired: number;
  /** The jobs that may stay. */
  readonly usable: readonly NormalizedVolumeJob[];
}

/** A node that has a replicate job for one of the volumes. */
interface Holder {
  readonly nodeId: string;
  /** Until when it counts as one of the replicas. */
  readonly until: UnixMs;
  readonly completeCount: number;
  readonly jobs: readonly NormalizedVolumeJob[];
}

interface Candidate {
  readonly id: string;
  readonly zone: string | undefined;
  readonly cost: number;
  readonly isFull: boolean;
  /** Whether the volume's tasks would fit beside the node's own. */
  readonly fits: boolean;
  readonly load: number;
}

export interface VolumeReplicaPlacement {
  /** One entry for each replicate job, in the order of the volumes. */
  readonly placed: readonly { readonly home: NormalizedVolumeCopy; readonly nodeId: string }[];
  /** When the result may change without an event. */
  readonly recheckAtMs: UnixMs;
}

/** A volume with fewer replicas than the others gets the best of their nodes. */
export function placeVolumeReplicas(
  tx: ReadTx,
  volumes: readonly Replicated[],
  stalls: Stalls,
): VolumeReplicaPlacement {
  const members = volumes.map((volume) => ruled(tx, volume));
  const holders = holdersOf(tx, members, stalls);
  const good = holders.filter(({ until }) => until > stalls.now);
  const lacking = Math.max(0, ...members.map(({ desired }) => desired - good.length));
  const used = [...members.slice(0, 1).map(({ home }) => home), ...good];
  const zones = used.flatMap(({ nodeId }) => tx.nodes.get(nodeId) ?? []).map(zoneOf);
  const chosen = lacking > 0 ? choose(candidates(tx, members), zones, lacking) : [];
  const ranked = [...good.map(({ nodeId }) => nodeId), ...chosen];
  const placed = members.flatMap((member) => {
    const { desired, home, usable } = member;
    const best = ranked.slice(0, desired);
    const own = holders.map(({ nodeId }) => nodeId).filter((id) => usable.some(({ nodeId }) => nodeId === id));
    const isEnough = best.length === desired && best.every((id) => own.includes(id) && isComplete(tx, home, id));
    const failing = own.filter((id) => !ranked.includes(id) && !isComplete(tx, home, id));
    const kept = isEnough ? best : own.filter((id) => !failing.slice(0, -FAILING_MAX).includes(id));
    const added = best.filter((id) => !own.includes(id) && mayStartOn(tx, member, id) && !isBeingRetired(tx, home, id));
    return [...kept, ...added].map((nodeId) => ({ home, nodeId }));
  });
  return { placed, recheckAtMs: Math.min(Infinity, ...good.map(({ until }) => until)) };
}

function ruled(tx: ReadTx, volume: Replicated): Ruled {
  const { home, jobs, moveTargetId, options } = volume;
  const rule = ruleOf(tx, home);
  const isTargetComplete = moveTargetId !== undefined && isComplete(tx, home, moveTargetId);
  // A lease needs replication until the move has ended. The node receives the two kinds of transfer in turn.
  const keepsTarget = isTargetComplete && options.maxLossMs !== undefined;
  const desired = Math.max(0, options.replicas - (isTargetComplete && !keepsTarget ? 2 : 1));
  const usable = jobs.filter(({ nodeId }) => (keepsTarget || nodeId !== moveTargetId) && mayReceive(tx, rule, nodeId));
  return { ...volume, rule, desired, usable };
}

/** The best comes first. A group's jobs are replaced whenever it changes, so their age would not give a stable order. */
function holdersOf(tx: ReadTx, members: readonly Ruled[], stalls: Stalls): readonly Holder[] {
  const byNode = Map.groupBy(
    members.flatMap(({ usable }) => usable),
    ({ nodeId }) => nodeId,
  );
  const ageOf = ({ jobs: [job] }: Holder): number => (members.length > 1 ? 0 : (job?.meta.createdAtMs ?? 0));
  const holders = [...byNode].map(([nodeId, jobs]) => {
    const times = members.map((member) => {
      const job = jobs.find(({ ownerId }) => ownerId === member.home.id);
      if (job !== undefined) return goodUntil(tx, member, job, stalls);
      return suits(tx, member, nodeId) ? Infinity : -Infinity;
    });
    const completeCount = members.filter(({ home }) => isComplete(tx, home, nodeId)).length;
    return { nodeId, until: Math.min(...times), completeCount, jobs };
  });
  return holders.sort(
    (a, b) =>
      b.completeCount - a.completeCount ||
      b.jobs.length - a.jobs.length ||
      ageOf(a) - ageOf(b) ||
      (a.nodeId < b.nodeId ? -1 : 1),
  );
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

export function isComplete(tx: ReadTx, home: NormalizedVolumeCopy, nodeId: string): boolean {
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
  if (!couldRunOn(tx, replicated, node) || hasFailed(job) || hasRunOutOfSpace(node, job.status)) return -Infinity;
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
      Number(a.isFull) - Number(b.isFull) ||
      copiesNear(a) - copiesNear(b) ||
      Number(b.fits) - Number(a.fits) ||
      a.load - b.load ||
      (a.id < b.id ? -1 : 1),
  );
  return first === undefined || count === 0 ? [] : [first.id, ...choose(rest, [...zones, first.zone], count - 1)];
}

/** The nodes that could take a new replica of every volume. */
function candidates(tx: ReadTx, members: readonly Ruled[]): readonly Candidate[] {
  const homes = members.map(({ home }) => home);
  // The volumes of linked tasks can fail over only to a node that has a replica of each.
  const linked = homes.slice(0, 1).flatMap((home) => linkedHomes(tx, home));
  const beside = linked.flatMap(({ id }) => tx.volumeJobs.byOwner(id).map(({ nodeId }) => nodeId));
  const costOf = (id: string): number =>
    homes.reduce((sum, home) => sum + costOn(tx, home, id) - (beside.includes(id) ? NEW_COPY_COST + 1 : 0), 0);
  return tx.nodes
    .all()
    .filter(({ id }) => members.every((member) => mayStartOn(tx, member, id) && suits(tx, member, id)))
    .map((node) => ({
      id: node.id,
      zone: zoneOf(node),
      cost: costOf(node.id),
      isFull: isLowOnDisk(node),
      fits: whyCannotTakeOver(tx, homes, node) === undefined,
      load: tx.volumeJobs.byNode(node.id).length,
    }));
}

/** Whether the node could ever hold the volume's replica. */
function suits(tx: ReadTx, member: Ruled, nodeId: string): boolean {
  const node = tx.nodes.get(nodeId);
  return node !== undefined && couldRunOn(tx, member, node) && costOn(tx, member.home, nodeId) !== Infinity;
}

/** Whether the node can get a new replicate job for the volume now. */
function mayStartOn(tx: ReadTx, { home, jobs, moveTargetId }: Ruled, nodeId: string): boolean {
  if (tx.nodes.get(home.nodeId)?.status.state !== NodeStatus_State.READY || home.missing) return false;
  // A recorded replica may have become the newest copy since the restored state was saved.
  if (awaitedReports(tx) !== undefined) return false;
  const others = tx.volumeJobs.byVolume(home.name).filter((job) => job.ownerId !== home.id && job.peerNodeId !== "");
  const taken = [home.nodeId, moveTargetId, ...[...jobs, ...others].map((job) => job.nodeId)];
  const node = tx.nodes.get(nodeId);
  return node !== undefined && isAvailable(node) && !taken.includes(nodeId);
}

/** Ranks what the node already has under the volume's name. Infinity if that must not become a replica. */
function costOn(tx: ReadTx, home: NormalizedVolumeCopy, nodeId: string): number {
  const copy = tx.volumes.get(copyId({ name: home.name, nodeId }));
  if (copy === undefined) return NEW_COPY_COST;
  if (lineageOf(copy) !== lineageOf(home)) return Infinity;
  // A node replaces the plain copy that a move left before the volume was converted, unless it has changes of its own.
  if ((copy.disk?.capacityBytes ?? 0) === 0) {
    const isLeftover = diskStateOf(copy) === VolumeDisk_State.RETIRED && copy.disk?.diverged !== true;
    return isLeftover && isMigrated(tx, VOLUME_CONVERSION.level) ? NEW_COPY_COST : Infinity;
  }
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
