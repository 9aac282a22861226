// Takes the next step in the recovery of one volume. The operator may restore, choose or forget it meanwhile.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import { type RecoveredVolume, RecoveredVolume_State as State } from "../../../../proto/gen/recovery.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import type { NewId } from "../../passes/pass.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { beginVolumeRestore } from "../backups/begin-restore.ts";
import { isLost, isRestoringVolume } from "../backups/restores.ts";
import { copyId, hostOf, putCopies } from "../copies.ts";
import { originFrom } from "../origin.ts";

/** The messages of all volumes are stored in the cluster object, so each must be short. */
const REASON_LENGTH_MAX = 400;

interface Step {
  readonly tx: WriteTx;
  readonly newId: NewId;
  /** Restores from before this time are the lost cluster's. */
  readonly sinceMs: number;
}

export function advanceVolume(step: Step, volume: RecoveredVolume): RecoveredVolume {
  const { sinceMs, tx } = step;
  const { name, restoreId, services } = volume;
  const restores = tx.volumeRestores
    .byVolume(name)
    .filter(({ id, meta, nodeId }) => id === restoreId || (meta.createdAtMs >= sinceMs && isFor(tx, volume, nodeId)));
  const done = restores.find(({ phase }) => phase === Phase.COMPLETE);
  if (done !== undefined) return becomes(volume, State.RESTORED, `restored on ${done.hostname}`);
  const running = restores.find(isRestoringVolume);
  if (running !== undefined)
    return { ...becomes(volume, State.PENDING, `restoring on ${running.hostname}`), restoreId: running.id };
  if (services.length > 0 && lostHomesOf(tx, volume).length === 0) {
    const home = tx.volumes.byName(name).find(({ homeOf }) => homeOf.some((each) => services.includes(each)));
    const outcome = home === undefined ? "its home was forgotten" : `it uses the copy on ${hostOf(tx, home)}`;
    return becomes(volume, State.SKIPPED, outcome);
  }
  const isBack = (copy: NormalizedVolumeCopy): boolean => isFor(tx, volume, copy.nodeId) && isPresent(tx, copy);
  if (isUnplanned(volume) && tx.volumes.byName(name).some((copy) => copy.hasData && isBack(copy)))
    return becomes(volume, State.SKIPPED, `it uses the copy on ${volume.hostname}`);
  const failed = tx.volumeRestores.get(restoreId);
  if (failed !== undefined && (!isLost(tx, failed.nodeId) || failed.snapshotId !== volume.backup?.id)) {
    const what = `backup ${shortBackupId(failed.snapshotId)} could not be restored`;
    return becomes(volume, State.FAILED, `${what}: ${failed.error}`);
  }
  return volume.state === State.FAILED ? volume : start(step, volume);
}

/** Whether it is one node's copy for which no backup is chosen. The operator may then restore it on any node. */
export function isUnplanned({ backup, hostname, services }: RecoveredVolume): boolean {
  return backup === undefined && hostname !== "" && services.length === 0;
}

/** Whether its node has reported it since the state was restored. */
export function isPresent(tx: ReadTx, { missing, nodeId, reported }: NormalizedVolumeCopy): boolean {
  return reported && !missing && tx.nodes.get(nodeId)?.volumesUnreported === false;
}

/** The homes that the restored volume would replace. */
export function lostHomesOf(tx: ReadTx, { name, services }: RecoveredVolume): readonly NormalizedVolumeCopy[] {
  return tx.volumes
    .byName(name)
    .filter(({ homeOf }) => homeOf.some((each) => services.includes(each)))
    .filter((home) => tx.nodes.get(home.nodeId) === undefined || home.missing || awaitsActivation(home));
}

export function becomes(volume: RecoveredVolume, state: State, message: string): RecoveredVolume {
  return { ...volume, state, restoreId: "", message: message.slice(0, REASON_LENGTH_MAX).toWellFormed() };
}

function start({ newId, tx }: Step, volume: RecoveredVolume): RecoveredVolume {
  const { backup, hostname, name } = volume;
  if (backup === undefined) return becomes(volume, State.FAILED, "no backup was chosen");
  const survivor = tx.volumes
    .byName(name)
    .find((copy) => copy.hasData && !copy.missing && isFor(tx, volume, copy.nodeId));
  if (survivor !== undefined) {
    const host = hostOf(tx, survivor);
    const keep = volume.services.length > 0 ? `volume use ${name} ${host}` : `system restore --rebuild --skip ${name}`;
    const choice = `keep it with "tsswarm ${keep}", or restore with --overwrite`;
    return becomes(volume, State.FAILED, `${host} has a copy that may be newer than the backup: ${choice}`);
  }
  const node = hostname === "" ? undefined : tx.nodes.all().find(({ id }) => isFor(tx, volume, id) && !isLost(tx, id));
  if (hostname !== "" && node === undefined)
    return becomes(volume, State.PENDING, `waiting for a node with the host name ${hostname}`);
  // If a volume has several homes, a restore replaces the one on its own node. So the record of the lost home first
  // moves to that node.
  const [home] = lostHomesOf(tx, volume);
  if (node !== undefined && home !== undefined && home.nodeId !== node.id) {
    tx.volumes.remove(home.id);
    const onNode = { id: copyId({ name, nodeId: node.id }), nodeId: node.id };
    putCopies(tx, [{ ...home, ...originFrom(home), ...onNode, missing: true }]);
  }
  try {
    const { restore } = beginVolumeRestore(tx, {
      volume: name,
      backup: ListedBackup.create({ ...backup, volume: name }),
      node,
      newId,
    });
    return { ...becomes(volume, State.PENDING, `restoring on ${restore.hostname}`), restoreId: restore.id };
  } catch (error) {
    if (!isSwarmError(error, "FailedPrecondition", "NotFound", "ResourceExhausted")) throw error;
    return becomes(volume, State.PENDING, `waiting: ${error.message}`);
  }
}

/** Whether a volume of this name on the node is the one to recover. */
function isFor(tx: ReadTx, { hostname }: RecoveredVolume, nodeId: string): boolean {
  const node = tx.nodes.get(nodeId);
  return node !== undefined && (hostname === "" || node.description.hostname === hostname);
}
