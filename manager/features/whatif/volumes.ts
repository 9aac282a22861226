// Predicts what happens to the data on the failed nodes, and says what is left of it.

import { humanDuration } from "../../../proto/base/units.ts";
import { Impact, Impact_Outcome } from "../../../proto/gen/whatif.ts";
import type { NormalizedTask, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { isMoveActive } from "../../../proto/model/volume/move.ts";
import { isPrimary, isVolumeReplica, replicaAgeMs } from "../../../proto/model/volume/replica-health.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { lastBackupOf } from "../../mechanisms/volumes/backups/last-backup.ts";
import { copyId, copyOn, hostOf, isHome, isHomeInUse } from "../../mechanisms/volumes/copies.ts";
import { whyCannotTakeOver } from "../../mechanisms/volumes/placement/rule.ts";
import { adviceFor, whyLost } from "../../mechanisms/volumes/remedies/remedies.ts";
import { promotable } from "../../mechanisms/volumes/replicas/promotion.ts";
import { writtenBy } from "../../mechanisms/volumes/uses.ts";
import { isServing } from "../../../proto/model/task/state.ts";
import { isOnHost } from "../../../proto/model/volume/host-path.ts";
import { type Outage, nodeNames, replacementOf } from "./outage.ts";
import { failoverImpact, frozenImpact, losesStandby, unprotectedClause } from "./failover.ts";

const { DEGRADED, LOST } = Impact_Outcome;

export function volumeImpacts(outage: Outage): readonly Impact[] {
  const { before, failedIds } = outage;
  const nodes = failedIds.flatMap((id) => before.nodes.get(id) ?? []);
  const data = nodes.flatMap((node) => {
    // A job's volume has no home, and matters between its runs too.
    const tasks = before.tasks.byNode(node.id).filter((task) => isServing(task) || task.jobIteration > 0);
    const primaries = before.volumes.byNode(node.id).filter((copy) => isUsedPrimary(before, copy));
    return [
      ...new Set([...primaries.map(({ name }) => name), ...tasks.flatMap((task) => writtenIn(before, task))]),
    ].flatMap((name) =>
      dataImpacts(
        outage,
        copyOn(before, node, name),
        tasks.filter((task) => writtenIn(before, task).includes(name)),
      ),
    );
  });
  const replicas = failedIds.flatMap((id) => before.volumes.byNode(id)).filter(isVolumeReplica);
  const relatives = new Set(replicas.flatMap(({ name }) => before.volumes.byName(name)));
  return [
    ...data,
    ...[...relatives].filter(isPrimary).flatMap((home) => frozenImpact(outage, home) ?? replicaImpacts(outage, home)),
  ];
}

/** The names of the task's volumes whose data its replacement does not find. */
export function emptiedVolumes(outage: Outage, lost: NormalizedTask): readonly string[] {
  const next = replacementOf(outage, lost);
  if (next === undefined) return [];
  return writtenIn(outage.before, lost).filter((name) => {
    const [from, to] = [lost, next].map(({ nodeId }) => outage.before.volumes.get(copyId({ name, nodeId })));
    if (from?.shared === true || !writtenBy(next).includes(name)) return false;
    return to?.hasData !== true || next.volumes?.movesHome === true;
  });
}

function writtenIn(view: ReadTx, task: NormalizedTask): readonly string[] {
  return writtenBy(task, view.services.get(task.serviceId)?.spec);
}

function isUsedPrimary(view: ReadTx, copy: NormalizedVolumeCopy): boolean {
  return isHome(copy) ? isHomeInUse(view, copy) : isPrimary(copy);
}

function dataImpacts(
  outage: Outage,
  copy: NormalizedVolumeCopy,
  writers: readonly NormalizedTask[],
): readonly Impact[] {
  const { after, cut, hasQuorum } = outage;
  if (copy.shared || copy.missing || copy.stale || isVolumeReplica(copy)) return [];
  if (!copy.hasData && !isHome(copy) && !writers.some(isServing)) return [];
  const failover = failoverImpact(outage, copy);
  if (failover !== undefined) return [failover];
  const subject = { kind: "volume", objectId: copy.id, name: copy.name };
  const host = hostOf(cut, copy);
  const startsEmpty = writers.some((task) => isServing(task) && emptiedVolumes(outage, task).includes(copy.name));
  if (!startsEmpty && returnsToSource(outage, copy)) return [];
  const effect = startsEmpty ? "data loss: a task starts without its data; " : "";
  const hasOthers = cut.volumes.byName(copy.name).some((each) => each.hasData && whyLost(cut, each) === undefined);
  if (!isHome(copy) && writers.some(({ slot }) => slot === 0 || hasOthers))
    return [
      Impact.create({
        ...subject,
        outcome: startsEmpty ? LOST : DEGRADED,
        detail: `${effect}each node has its own data, and that of ${host} is unavailable`,
        remedy: "unless it is a cache, give each task its own volume with a replica or backups",
      }),
    ];
  const isReplicated = liveReplicas(cut, copy).length > 0;
  const prevention = isReplicated
    ? ""
    : `${isOnHost(copy) ? "move the data into a named volume, and " : ""}keep a replica (volume-opt=replicas=2) on a node that does not fail with it; `;
  const remedy = `${prevention}${hasQuorum ? "after the failure" : "once there is a quorum"}, ${startsEmpty ? adviceFor(cut, copy, { startsEmpty }) : recoveryAdvice(after, copy)}`;
  const detail = `${effect}it is on ${host}; ${whatRemains(outage, copy)}${unprotectedClause(outage, copy)}`;
  return [Impact.create({ ...subject, outcome: LOST, detail, remedy })];
}

/** Whether the copy is the target of a move that the leader undoes. */
function returnsToSource({ after, before }: Outage, { name, nodeId }: NormalizedVolumeCopy): boolean {
  return before.volumeMoves
    .all()
    .filter((move) => isMoveActive(move) && move.targetNodeId === nodeId && move.volumes.includes(name))
    .flatMap(({ sourceNodeId }) => after.volumes.get(copyId({ name, nodeId: sourceNodeId })) ?? [])
    .some((source) => isHome(source) && whyLost(after, source) === undefined);
}

/** Judged once the cluster has settled, because the replacements of other tasks take room first. */
function recoveryAdvice(after: ReadTx, copy: NormalizedVolumeCopy): string {
  const fits = after.nodes.all().some((node) => whyCannotTakeOver(after, [copy], node) === undefined);
  return `${adviceFor(after, copy)}${fits ? "" : "; no other node can run its task, so first add one or make room"}`;
}

function whatRemains({ cut, now }: Outage, home: NormalizedVolumeCopy): string {
  if (isOnHost(home)) return "the cluster neither replicates nor backs up a host path or a device";
  const [replica] = liveReplicas(cut, home);
  if (replica !== undefined)
    return `its replica on ${hostOf(cut, replica)} is ${age(replicaAgeMs(replica, now) ?? 0)} behind`;
  const ids = promotable(cut, home).map(({ nodeId }) => nodeId);
  const replicas = ids.length === 0 ? "it has no replica" : `its replica on ${nodeNames(cut, ids)} is down too`;
  const backup = lastBackupOf(cut, home.name);
  return `${replicas}, and ${backup === undefined ? "there is no backup" : `its last backup is ${age(now - backup.succeededAtMs)} old`}`;
}

function replicaImpacts(outage: Outage, home: NormalizedVolumeCopy): readonly Impact[] {
  const { before, cut } = outage;
  const [had, left] = [liveReplicas(before, home).length, liveReplicas(cut, home).length];
  if (left === had || whyLost(before, home) !== whyLost(cut, home)) return [];
  const isHomeLost = whyLost(cut, home) !== undefined;
  const standby = losesStandby(outage, home) ? "; it is unprotected until it has a standby again" : "";
  return [
    Impact.create({
      kind: "volume",
      objectId: home.id,
      name: home.name,
      outcome: isHomeLost && left === 0 ? LOST : DEGRADED,
      detail: `it loses ${had - left} of ${had} replicas; its home on ${hostOf(cut, home)} ${isHomeLost ? "is already unavailable" : "remains"}${standby}`,
      remedy: isHomeLost ? adviceFor(before, home) : "keep a spare node that can take a new replica",
    }),
  ];
}

function liveReplicas(view: ReadTx, home: NormalizedVolumeCopy): readonly NormalizedVolumeCopy[] {
  return promotable(view, home).filter((copy) => whyLost(view, copy) === undefined);
}

function age(ms: number): string {
  return humanDuration(Math.max(0, ms)).toLowerCase();
}
