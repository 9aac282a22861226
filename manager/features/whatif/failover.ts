// Reads from a simulated outage what happens to the volumes with automatic failover.

import { Impact, Impact_Outcome } from "../../../proto/gen/whatif.ts";
import type { NormalizedTask, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { failoverText, isUnprotected } from "../../../proto/model/volume/protection.ts";
import { copyId, hostOf, isHome } from "../../mechanisms/volumes/copies.ts";
import { whyLost } from "../../mechanisms/volumes/remedies/remedies.ts";
import { writtenBy } from "../../mechanisms/volumes/uses.ts";
import type { Outage } from "./outage.ts";

const { DEGRADED, LOST } = Impact_Outcome;

/** For a home on a failed node. Undefined if it needs an operator even with a quorum. */
export function failoverImpact(outage: Outage, home: NormalizedVolumeCopy): Impact | undefined {
  const { after, hasQuorum } = outage;
  const { id, name, protection } = home;
  if (protection?.problem !== "" || losesStandby(outage, home)) return undefined;
  if (hasQuorum && isHome(after.volumes.get(id) ?? home)) return undefined;
  return Impact.create({
    kind: "volume",
    objectId: id,
    name,
    outcome: hasQuorum ? DEGRADED : LOST,
    detail: `it is on ${hostOf(after, home)}; ${hasQuorum ? "" : "once there is a quorum, "}it ${failoverText(protection)}`,
    remedy: hasQuorum ? "to lose less, lower its replica-interval and failover-max-loss" : "keep the quorum",
  });
}

/**
 * A clause to append if the home would not fail over, or "". A problem that it has now comes first, because it can
 * still be fixed. After the failure, the leader would see only that the node is down.
 */
export function unprotectedClause(outage: Outage, present: NormalizedVolumeCopy): string {
  const { id, protection } = present;
  if (protection !== undefined && losesStandby(outage, present))
    return `; it ${failoverText({ ...protection, problem: `its standby ${protection.standbyHostname} fails too` })}`;
  const home = isUnprotected(present) ? present : outage.after.volumes.get(id);
  return home?.protection !== undefined && isUnprotected(home) ? `; it ${failoverText(home.protection)}` : "";
}

export function frozenImpact(outage: Outage, home: NormalizedVolumeCopy): Impact | undefined {
  if (home.protection === undefined || !isFrozen(outage, home)) return undefined;
  const [host, standby] = [hostOf(outage.cut, home), home.protection.standbyHostname];
  return Impact.create({
    kind: "volume",
    objectId: home.id,
    name: home.name,
    outcome: LOST,
    detail: `it is frozen on ${host}, which loses both its standby ${standby} and the quorum`,
    remedy: `after the failure, bring either back, or make sure that ${standby} is off and run "tsswarm volume unfence ${home.name} --force" on ${host}`,
  });
}

/** The name of the volume that freezes the task, if any. */
export function frozenVolumeOf(outage: Outage, task: NormalizedTask): string | undefined {
  if (outage.hasQuorum) return undefined;
  const copies = writtenBy(task).flatMap((name) => outage.cut.volumes.get(copyId({ name, nodeId: task.nodeId })) ?? []);
  return copies.find((copy) => isFrozen(outage, copy))?.name;
}

export function losesStandby({ failedIds }: Outage, { protection }: NormalizedVolumeCopy): boolean {
  return protection?.problem === "" && failedIds.includes(protection.standbyNodeId);
}

/** The home can neither renew its lease nor have the leader end it. */
function isFrozen(outage: Outage, home: NormalizedVolumeCopy): boolean {
  return !outage.hasQuorum && losesStandby(outage, home) && whyLost(outage.cut, home) === undefined;
}
