// `volume failover`: promotes replicas in place of their homes. Only records change, and the passes then replace the
// tasks.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import {
  type FailoverVolumeRequest,
  type FailoverVolumeResponse,
  VolumeDisk_State,
} from "../../../../proto/gen/volumes.ts";
import { isBehindNat } from "../../../../proto/model/network/nat.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { diskStateOf } from "../../../../proto/model/volume/epoch.ts";
import { isVolumeReplica, replicaAgeMs } from "../../../../proto/model/volume/replica-health.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { claimantsOf } from "../../../mechanisms/volumes/admission.ts";
import { hostOf, isHome } from "../../../mechanisms/volumes/copies.ts";
import { relativesOf } from "../../../mechanisms/volumes/epochs/blocked.ts";
import { whyWritersUnknown } from "../../../mechanisms/volumes/epochs/conflicts.ts";
import { leaseOf } from "../../../mechanisms/volumes/failover/leases.ts";
import { linkedHomes } from "../../../mechanisms/volumes/links/homes.ts";
import { choices } from "../../../mechanisms/volumes/remedies/options.ts";
import { adviceText } from "../../../mechanisms/volumes/remedies/remedies.ts";
import { withCompanions } from "../../../mechanisms/volumes/replicas/companions.ts";
import { promote } from "../../../mechanisms/volumes/replicas/promote.ts";
import {
  type Promotion,
  areReplicatedTogether,
  promotable,
  promotionsOn,
} from "../../../mechanisms/volumes/replicas/promotion.ts";
import { findNode } from "../../nodes/nodes.ts";
import { findSource, unconfirmedExit } from "./source.ts";
import { checkVolumeStart } from "../../../mechanisms/volumes/operations/sources.ts";

export function failoverVolume(tx: WriteTx, request: FailoverVolumeRequest): FailoverVolumeResponse {
  const { dryRun, force, name, nodeRef } = request;
  checkVolumeName(name);
  const unknown = whyWritersUnknown(tx);
  if (unknown !== undefined)
    throw preconditionError(`${unknown}: try again later, or stop the nodes that do not report`);
  const requested = nodeRef === "" ? undefined : findNode(tx, nodeRef);
  const first = findSource(tx, name, requested?.id);
  const sources = withCompanions(tx, first);
  for (const source of sources) checkVolumeStart(tx, { kind: "failover", volume: source.name });
  const unconfirmed = unconfirmedExit(tx, sources);
  const node = requested ?? freshestNode(tx, first, sources);
  const promotions = promotionsOn(tx, sources, node);
  if (typeof promotions === "string") throw preconditionError(promotions);
  const needsForce = unconfirmed === undefined || force ? "" : `${unconfirmed}, then add --force`;
  if (needsForce !== "" && !dryRun) throw preconditionError(needsForce);
  const servicesOf = (source: NormalizedVolumeCopy): readonly string[] =>
    isHome(source) ? source.homeOf : claimantsOf(tx, node, source.name);
  const response = {
    nodeId: node.id,
    hostname: nodeName(node),
    replicas: promotions.map(({ replica }) => ({ name: replica.name, ageMs: replicaAgeMs(replica, tx.atMs) ?? 0 })),
    services: [...new Set(sources.flatMap(servicesOf))].sort(),
    needsForce,
    warnings: warningsOf(tx, first, promotions),
  };
  if (!dryRun) promote(tx, promotions, servicesOf);
  return response;
}

/**
 * Among the nodes that can take over, the one whose oldest replica is the freshest. The standby of an armed lease comes
 * first, because only it can wait until the home is frozen.
 */
function freshestNode(
  tx: ReadTx,
  first: NormalizedVolumeCopy,
  sources: readonly NormalizedVolumeCopy[],
): NormalizedNode {
  const choices = promotable(tx, first)
    .flatMap(({ nodeId }) => tx.nodes.get(nodeId) ?? [])
    .map((node) => ({ node, promotions: promotionsOn(tx, sources, node) }));
  const usable = choices.flatMap(({ node, promotions }) => {
    if (typeof promotions === "string") return [];
    const oldest = (key: "epoch" | "replicatedAtMs"): number =>
      Math.min(...promotions.map(({ replica }) => replica.disk?.[key] ?? 0));
    return [{ node, epoch: oldest("epoch"), atMs: oldest("replicatedAtMs") }];
  });
  const [best] = usable.sort((a, b) => b.epoch - a.epoch || b.atMs - a.atMs);
  const lease = leaseOf(tx, first);
  const chosen = usable.find(({ node }) => lease?.armed === true && node.id === lease.nodeId) ?? best;
  if (chosen !== undefined) return chosen.node;
  const reasons = choices.flatMap(({ promotions }) => (typeof promotions === "string" ? [promotions] : []));
  throw preconditionError(reasons.join("; ") || `the replicas of volume ${first.name} are on nodes that were removed`);
}

function warningsOf(tx: ReadTx, first: NormalizedVolumeCopy, promotions: readonly Promotion[]): readonly WarningText[] {
  const fresher = promotions.flatMap(({ replica, source }) => {
    const [best = replica] = promotable(tx, source);
    return best.id === replica.id
      ? []
      : [asWarning("failover-risk", `node ${hostOf(tx, best)} has a fresher replica of volume ${source.name}`)];
  });
  const node = tx.nodes.get(first.nodeId);
  const isUp = node?.status.hostAnswers === true;
  const state =
    isUp && isBehindNat(node)
      ? "may still be up behind NAT, with its containers running"
      : "still responds, so its containers are probably running";
  const sources = promotions.map(({ source }) => source);
  const sealed = relativesOf(tx, first).filter((copy) => diskStateOf(copy) === VolumeDisk_State.SEALED);
  const unrelated = tx.volumes
    .byName(first.name)
    .filter((copy) => isVolumeReplica(first) && isHome(copy) && copy.hasData);
  return [
    ...unrelated.map((copy) =>
      asWarning(
        "failover-risk",
        `the replica is not known to be a copy of the home on ${hostOf(tx, copy)}, and may be of an earlier volume ${copy.name}`,
      ),
    ),
    ...sealed.map((copy) =>
      asWarning(
        "failover-risk",
        `node ${hostOf(tx, copy)} still has volume ${copy.name} as it was at the end of a move, so you can ${adviceText(choices(tx, [copy]))}`,
      ),
    ),
    ...(isUp ? [asWarning("failover-risk", `the host of ${hostOf(tx, first)} ${state}`)] : []),
    ...(!areReplicatedTogether(tx, sources, promotions[0]?.replica.nodeId ?? "")
      ? [asWarning("failover-risk", "each volume is replicated separately, so their contents are from different times")]
      : []),
    ...fresher,
    ...linkedHomes(tx, first)
      .filter(({ id }) => !promotions.some(({ source }) => source.id === id))
      .map(({ name }) =>
        asWarning(
          "tasks-wait",
          `volume ${name} has no replica on the same node, so the tasks that are linked to both volumes wait until you restore or move it there`,
        ),
      ),
  ];
}
