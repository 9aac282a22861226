// Chooses the node that takes over a failover group if its home is lost, or explains why none can. Read-only.

import { compareText } from "../../../../proto/base/text.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { isLowOnDisk } from "../../../../proto/model/node-health.ts";
import { nodeName, zoneOf } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { APPLY_COMMAND, restoreHoldOf } from "../../../../proto/model/restore.ts";
import { FAILOVER_MANAGERS_MIN } from "../../../../proto/model/volume/lease.ts";
import { plainVolumeWarning } from "../../../../proto/model/volume/replica-health.ts";
import { isForceDrained } from "../../placement/filters.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { hostOf } from "../copies.ts";
import { whyBlocked } from "../epochs/blocked.ts";
import { namedGroupHomes } from "../links/homes.ts";
import { isPausedByMove } from "../moves/protected-source.ts";
import { presumedUp } from "../moves/target.ts";
import { copyChangeOf } from "../operations/sources.ts";
import { whyCannotTakeOver } from "../placement/rule.ts";
import { nodeArgument } from "../remedies/options.ts";
import { areReplicatedTogether, promotionsOn } from "../replicas/promotion.ts";
import { isTooFullToTakeOver } from "./full-disks.ts";
import type { FailoverGroup } from "./group.ts";
import { isLease, leaseOf, leasedCopies } from "./leases.ts";
import { type GatedTx, supportsGroups } from "./support.ts";

type Copies = readonly NormalizedVolumeCopy[];

const LAST_RANK = 5;

/** Returns the reason instead if there is none. It prefers the current standby, then free space, then another zone. */
export function standbyFor(tx: GatedTx, group: FailoverGroup): NormalizedNode | string {
  const { homes } = group;
  const [owner] = homes;
  const node = tx.nodes.get(owner.nodeId);
  if (node === undefined) return `its node ${owner.hostname} was removed from the cluster`;
  const obstacle = whyNoFailover(tx, group, node);
  if (obstacle !== undefined) return obstacle;
  const lease = leaseOf(tx, owner);
  const isReady = node.status.state === NodeStatus_State.READY;
  if (!isReady && lease?.armed !== true) return `its node ${nodeName(node)} is not ready, and holds no lease`;
  const rank = (each: NormalizedNode): number => {
    const preference =
      each.id === lease?.nodeId ? 0 : (zoneOf(each) === zoneOf(node) ? 2 : 1) + (isLowOnDisk(each) ? 2 : 0);
    return preference + (isTooFullToTakeOver(tx, homes, each) || isDrained(each) ? LAST_RANK : 0);
  };
  const jobs = homes
    .flatMap(({ id }) => tx.volumeJobs.byOwner(id))
    .filter(({ nodeId, work }) => work?.$case === "replicate" && (isReady || nodeId === lease?.nodeId));
  const results = [...new Set(jobs.map(({ nodeId }) => nodeId))]
    .flatMap((id) => tx.nodes.get(id) ?? [])
    .sort((a, b) => rank(a) - rank(b) || (a.id < b.id ? -1 : 1))
    .map((each) => (each.id === lease?.nodeId ? ignoringDrain(each) : each))
    .map((each) => whyUnfit(tx, group, each) ?? (isReady ? whyNotTogether(tx, group, each) : undefined) ?? each);
  return (
    results.find((result) => typeof result !== "string") ??
    results[0] ??
    copyChangeOf(tx, owner.name)?.summary ??
    "no other node has a replica: add a node that can run its service, or relax the service's constraints"
  );
}

/** A standby that is drained without force protects until another node can, because a failure cannot wait for that. */
export function ignoringDrain(node: NormalizedNode): NormalizedNode {
  if (!isDrained(node) || isForceDrained(node)) return node;
  return { ...node, spec: { ...node.spec, availability: NodeSpec_Availability.ACTIVE } };
}

function isDrained({ spec }: NormalizedNode): boolean {
  return spec.availability === NodeSpec_Availability.DRAIN;
}

export function whyTooFewManagers(tx: ReadTx): string | undefined {
  const count = tx.nodes.all().filter(({ spec }) => spec.role === NodeRole.MANAGER).length;
  if (count >= FAILOVER_MANAGERS_MIN) return undefined;
  return `automatic failover needs ${FAILOVER_MANAGERS_MIN} managers, so that a quorum survives the loss of a node, and the cluster has ${count}: add more with "tsswarm node promote"`;
}

function whyUnfit(tx: ReadTx, { homes }: FailoverGroup, standby: NormalizedNode): string | undefined {
  const promotions = promotionsOn(tx, homes, presumedUp(standby));
  if (typeof promotions === "string") return promotions;
  const earlier = earlierClaims(tx, homes[0], standby).filter(({ id }) => !homes.some((home) => home.id === id));
  return earlier.length > 0 ? whyCannotTakeOver(tx, [...homes, ...earlier], presumedUp(standby)) : undefined;
}

function whyNotTogether(tx: GatedTx, { homes }: FailoverGroup, standby: NormalizedNode): string | undefined {
  if (areReplicatedTogether(tx, homes, standby.id)) return undefined;
  return supportsGroups(tx, [homes[0].nodeId, standby.id])
    ? `node ${nodeName(standby)} does not replicate all volumes of its group yet`
    : "several volumes can fail over together only once the cluster's upgrade is finished";
}

/** The node's other volumes that would fail over to the same standby, and get its room first. */
function earlierClaims(tx: ReadTx, owner: NormalizedVolumeCopy, standby: NormalizedNode): Copies {
  const leases = tx.volumeJobs.byNode(standby.id).filter((job) => isLease(job) && job.peerNodeId === owner.nodeId);
  const isNew = leases.every(({ ownerId }) => ownerId !== owner.id);
  return leases.flatMap((lease) => (isNew || lease.ownerId < owner.id ? leasedCopies(tx, lease) : []));
}

function whyNoFailover(tx: ReadTx, { homes, problem }: FailoverGroup, node: NormalizedNode): string | undefined {
  if (restoreHoldOf(tx) !== undefined) return `the cluster's state is being restored: finish with ${APPLY_COMMAND}`;
  const unreported = homes.find(({ missing, reported }) => !reported || missing);
  if (unreported !== undefined)
    return `its node ${nodeName(node)} does not report ${homes.length > 1 ? `volume ${unreported.name}` : "it"}`;
  const plain = homes.find(({ disk }) => (disk?.capacityBytes ?? 0) === 0);
  if (plain !== undefined) return plainVolumeWarning(plain);
  const [blocked] = homes.flatMap((home) => (isPausedByMove(tx, home) ? [] : (whyBlocked(tx, home) ?? [])));
  // The rest counts only while the home is up. For example, demoting a dead manager must not stop its failover.
  const isReady = node.status.state === NodeStatus_State.READY;
  return problem ?? blocked ?? (isReady ? (whyApart(tx, homes) ?? whyTooFewManagers(tx)) : undefined);
}

/** All parts of a group get the same advice, which is to join the volume whose name comes first. */
function whyApart(tx: ReadTx, homes: Copies): string | undefined {
  const [stays, ...others] = namedGroupHomes(tx, homes).toSorted((a, b) => compareText(a.name, b.name));
  const apart = others.find(({ nodeId }) => nodeId !== stays?.nodeId);
  if (stays === undefined || apart === undefined) return undefined;
  return `its group has volume ${stays.name} on ${hostOf(tx, stays)} and volume ${apart.name} on ${hostOf(tx, apart)}: run "tsswarm volume move ${apart.name} ${nodeArgument(tx, stays)}"`;
}
