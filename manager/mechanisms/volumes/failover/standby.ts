// Chooses the replica that takes over if a volume's home is lost, or explains why none can. Read-only.

import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { nodeName, zoneOf } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { APPLY_COMMAND, restoreHoldOf } from "../../../../proto/model/restore.ts";
import { FAILOVER_MANAGERS_MIN } from "../../../../proto/model/volume/lease.ts";
import { plainVolumeWarning } from "../../../../proto/model/volume/replica-health.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { whyBlocked } from "../epochs/blocked.ts";
import { isPausedByMove } from "../moves/protected-source.ts";
import { presumedUp } from "../moves/target.ts";
import { whyCannotTakeOver } from "../placement/rule.ts";
import { linkedHomes } from "../replicas/companions.ts";
import { promotionsOn } from "../replicas/promotion.ts";
import { isLease, leaseOf } from "./leases.ts";
import { copyChangeOf } from "../operations/sources.ts";

/** Returns the reason instead if there is none. It prefers the current standby, and then another zone. */
export function standbyFor(tx: ReadTx, home: NormalizedVolumeCopy): NormalizedNode | string {
  const node = tx.nodes.get(home.nodeId);
  if (node === undefined) return `its node ${home.hostname} was removed from the cluster`;
  const obstacle = whyNoFailover(tx, home, node);
  if (obstacle !== undefined) return obstacle;
  const lease = leaseOf(tx, home);
  const isReady = node.status.state === NodeStatus_State.READY;
  if (!isReady && lease?.armed !== true) return `its node ${nodeName(node)} is not ready, and holds no lease`;
  const rank = (each: NormalizedNode): number =>
    each.id === lease?.nodeId ? 0 : zoneOf(each) === zoneOf(node) ? 2 : 1;
  const results = tx.volumeJobs
    .byOwner(home.id)
    .filter(({ nodeId, work }) => work?.$case === "replicate" && (isReady || nodeId === lease?.nodeId))
    .flatMap(({ nodeId }) => tx.nodes.get(nodeId) ?? [])
    .sort((a, b) => rank(a) - rank(b) || (a.id < b.id ? -1 : 1))
    .map((each) => {
      const promotions = promotionsOn(tx, [home], presumedUp(each));
      if (typeof promotions === "string") return promotions;
      const earlier = earlierClaims(tx, home, each);
      return (earlier.length > 0 ? whyCannotTakeOver(tx, [home, ...earlier], presumedUp(each)) : undefined) ?? each;
    });
  return (
    results.find((result) => typeof result !== "string") ??
    results[0] ??
    copyChangeOf(tx, home.name)?.summary ??
    "no other node has a replica: add a node that can run its service, or relax the service's constraints"
  );
}

export function whyTooFewManagers(tx: ReadTx): string | undefined {
  const count = tx.nodes.all().filter(({ spec }) => spec.role === NodeRole.MANAGER).length;
  if (count >= FAILOVER_MANAGERS_MIN) return undefined;
  return `automatic failover needs ${FAILOVER_MANAGERS_MIN} managers, so that a quorum survives the loss of a node, and the cluster has ${count}: add more with "tsswarm node promote"`;
}

/** The node's other volumes that would fail over to the same standby, and get its room first. */
function earlierClaims(
  tx: ReadTx,
  home: NormalizedVolumeCopy,
  standby: NormalizedNode,
): readonly NormalizedVolumeCopy[] {
  const leases = tx.volumeJobs.byNode(standby.id).filter((job) => isLease(job) && job.peerNodeId === home.nodeId);
  const isNew = leases.every(({ ownerId }) => ownerId !== home.id);
  return leases.flatMap(({ ownerId }) => (isNew || ownerId < home.id ? (tx.volumes.get(ownerId) ?? []) : []));
}

function whyNoFailover(tx: ReadTx, home: NormalizedVolumeCopy, node: NormalizedNode): string | undefined {
  if (restoreHoldOf(tx) !== undefined) return `the cluster's state is being restored: finish with ${APPLY_COMMAND}`;
  if (!home.reported || home.missing) return `its node ${nodeName(node)} does not report it`;
  if ((home.disk?.capacityBytes ?? 0) === 0) return plainVolumeWarning(home);
  const linked = linkedHomes(tx, home).find(({ id }) => id !== home.id);
  if (linked !== undefined)
    return `its services must stay with volume ${linked.name}, and only a single volume can fail over automatically: keep their data in one volume`;
  const blocked = isPausedByMove(tx, home) ? undefined : whyBlocked(tx, home);
  // Managers are counted only while the home is up. If it is a dead manager, demoting it must not stop its failover.
  return blocked ?? (node.status.state === NodeStatus_State.READY ? whyTooFewManagers(tx) : undefined);
}
