// The rules of a volume restore that hold both when it starts and when it is installed.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { type VolumeRestore, VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import { DataFill_Phase } from "../../../../proto/gen/data-fills.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import type { NormalizedNode, NormalizedTask, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { DeploymentState } from "../../../../proto/model/service/stack.ts";
import { restoreSourceFlag } from "../../../../proto/model/volume/restore-source.ts";
import type { NormalizedVolumeJob, NormalizedVolumeRestore } from "../../../../proto/model/volume/objects.ts";
import { isOnHost } from "../../../../proto/model/volume/host-path.ts";
import { restoresFor } from "../../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { hostOf, isHome, mayHaveData } from "../copies.ts";
import { removeJobsOf } from "../jobs.ts";
import { currentCopies } from "./source.ts";
import { liveTasksOn } from "./users.ts";

export type Replacement = Pick<VolumeRestore, "nodeId" | "services" | "volume">;

/** When to check again, or how the restore ends. */
export type VolumeRestoreStep = UnixMs | { readonly error: string };

export function isRestoringVolume({ phase }: VolumeRestore): boolean {
  return phase < Phase.COMPLETE;
}

export function activeVolumeRestoreOf(tx: ReadTx, name: string): NormalizedVolumeRestore | undefined {
  return tx.volumeRestores.byVolume(name).find(isRestoringVolume);
}

/** The restore that was given up while this copy's node installed it. It stays pending because that node is lost. */
export function strandedRestoreOn(
  tx: ReadTx,
  { name, nodeId }: NormalizedVolumeCopy,
): NormalizedVolumeRestore | undefined {
  const restore = activeVolumeRestoreOf(tx, name);
  const isGivenUp = restore?.phase === Phase.INSTALLING && restore.error !== "";
  return isGivenUp && restore.nodeId === nodeId && isLost(tx, nodeId) ? restore : undefined;
}

export function jobOf(
  tx: ReadTx,
  { id }: VolumeRestore,
  kind: "activate" | "restore",
): NormalizedVolumeJob | undefined {
  return tx.volumeJobs.byOwner(id).find(({ work }) => work?.$case === kind);
}

/**
 * Whether the restore's deployment does not allow it to install its copy, which may not be scrubbed yet. The deployment
 * then watches the restore's job, and ends the restore if it fails.
 */
export function isHeldByDeployment(tx: ReadTx, { deploymentId }: VolumeRestore): boolean {
  if (deploymentId === undefined) return false;
  const { fill, state } = tx.deployments.get(deploymentId) ?? {};
  return state !== DeploymentState.DEPLOYING || fill?.phase !== DataFill_Phase.INSTALLING;
}

/** Includes the restore itself. */
export function groupOf(tx: ReadTx, restore: NormalizedVolumeRestore): readonly NormalizedVolumeRestore[] {
  return restore.groupId === ""
    ? [restore]
    : tx.volumeRestores.all().filter((each) => each.groupId === restore.groupId);
}

/** Whether the restore failed although another of its group replaced a volume, which still exists. */
export function isLeftBehind(tx: ReadTx, restore: NormalizedVolumeRestore): boolean {
  const hasEffect = ({ epoch, phase, volume }: VolumeRestore): boolean =>
    phase === Phase.COMPLETE &&
    tx.volumes.byName(volume).some(({ activation, disk }) => (activation?.epoch ?? disk?.epoch ?? 0) >= epoch);
  return restore.phase === Phase.FAILED && groupOf(tx, restore).some(hasEffect);
}

/** The volume's failed restores that a successful one makes up for. */
export function failedInGroups(tx: ReadTx, volume: string): readonly NormalizedVolumeRestore[] {
  return tx.volumeRestores.byVolume(volume).filter(({ groupId, phase }) => phase === Phase.FAILED && groupId !== "");
}

/** Says why no task with these volumes may start now. */
export function awaitedVolumeRestore(tx: ReadTx, task: NormalizedTask): string | undefined {
  if (tx.volumeRestores.count() === 0) return undefined;
  const restores = restoresFor(tx, task);
  const active = restores.find(isRestoringVolume);
  if (active !== undefined) return `it is waiting for the restore of volume ${active.volume} on ${active.hostname}`;
  const [failed] = restores.filter((each) => isLeftBehind(tx, each)).sort((a, b) => b.phaseAtMs - a.phaseAtMs);
  if (failed === undefined) return undefined;
  if (failed.deploymentId !== undefined)
    return "only some of its volumes were filled: deploy again with --data-from and --refresh-data";
  const { destinationName, volume } = failed;
  const from = destinationName === "" ? "" : `--from ${destinationName} `;
  return `only some of its volumes were restored: run "tsswarm volume restore ${volume} ${from}${restoreSourceFlag(failed)} --overwrite --stop"`;
}

/** Ends the restore, as failed if there is an error. The node then deletes a staged copy that was not installed. */
export function endVolumeRestore(
  tx: WriteTx,
  restore: NormalizedVolumeRestore,
  { error, now }: { readonly error: string; readonly now: UnixMs },
): void {
  removeJobsOf(tx, restore.id);
  if (error === "")
    for (const each of failedInGroups(tx, restore.volume)) tx.volumeRestores.update({ ...each, groupId: "" });
  tx.volumeRestores.update({ ...restore, phase: error === "" ? Phase.COMPLETE : Phase.FAILED, phaseAtMs: now, error });
}

/** Says why the restored copy must not take the place of the volume's copies. Undefined if it may. */
export function whyNotReplaceable(
  tx: ReadTx,
  restore: Replacement & Pick<VolumeRestore, "overwrite">,
): string | undefined {
  const { overwrite, volume } = restore;
  const replaced = replacedCopies(tx, restore);
  const shared = replaced.find((copy) => copy.shared || isOnHost(copy));
  if (shared !== undefined)
    return `volume ${volume} on ${hostOf(tx, shared)} ${shared.shared ? "is shared storage" : "has a device option"}: restore the backup to another volume with --as`;
  const kept = overwrite ? undefined : replaced.find((copy) => mayHaveData(tx, copy));
  if (kept === undefined) return undefined;
  const host = hostOf(tx, kept);
  return !isLost(tx, kept.nodeId)
    ? `volume ${volume} has data on ${host}: add --overwrite to replace it, or restore to another volume with --as`
    : `volume ${volume} is on ${host}, which is down and may have newer data than the backup: bring ${host} back, remove it with "tsswarm node rm ${host}" if it is lost, or add --overwrite`;
}

/**
 * The nodes whose copies the restore replaces, except lost ones, where nothing can be stopped. With --overwrite, the
 * containers there lose their copy as in a failover.
 */
export function affectedNodes(tx: ReadTx, restore: Replacement): readonly NormalizedNode[] {
  const ids = new Set([restore, ...replacedCopies(tx, restore)].map(({ nodeId }) => nodeId));
  return [...ids].filter((id) => !isLost(tx, id)).flatMap((id) => tx.nodes.get(id) ?? []);
}

export function tasksInTheWay(tx: ReadTx, restore: Replacement): readonly NormalizedTask[] {
  return affectedNodes(tx, restore).flatMap(({ id }) => liveTasksOn(tx, { name: restore.volume, nodeId: id }));
}

/** A copy on another node that may have data, and that the services would no longer use. */
export function abandonedCopy(tx: ReadTx, restore: Replacement): NormalizedVolumeCopy | undefined {
  return replacedCopies(tx, restore).find((copy) => copy.nodeId !== restore.nodeId && mayHaveData(tx, copy));
}

/** The copy on the restore's node, and those that its services use or would start on. */
function replacedCopies(tx: ReadTx, { nodeId, services, volume }: Replacement): readonly NormalizedVolumeCopy[] {
  const unclaimed = services.length === 0 ? [] : currentCopies(tx, volume).filter((copy) => !isHome(copy));
  return tx.volumes
    .byName(volume)
    .filter(
      ({ homeOf, id, nodeId: on }) =>
        on === nodeId || homeOf.some((name) => services.includes(name)) || unclaimed.some((copy) => copy.id === id),
    );
}

/** A node that has yet to report to a new leader is not lost. */
export function isLost(tx: ReadTx, nodeId: string): boolean {
  return (tx.nodes.get(nodeId)?.status.state ?? NodeStatus_State.DOWN) === NodeStatus_State.DOWN;
}
