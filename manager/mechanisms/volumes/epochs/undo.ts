// Takes back a move or a failover whose copies no task has used yet, so that it cannot finish later.

import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import { isTerminal } from "../../../../proto/model/task/state.ts";
import { awaitsActivation, epochOf } from "../../../../proto/model/volume/epoch.ts";
import { isPlaceholder } from "../../../../proto/model/volume/move.ts";
import { mountsAny } from "../../../../proto/model/volume/storage.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { activateCopy } from "./activate.ts";
import { relativesOf } from "./blocked.ts";
import { epochJobsOf } from "./jobs.ts";
import { copyChangeOf } from "../operations/sources.ts";

/**
 * Whether tasks have been kept off the copies, by a pending activation or else by a move (`isHeld`), and none can have
 * written to those that are already active.
 */
export function canUndo(
  tx: ReadTx,
  copies: readonly NormalizedVolumeCopy[],
  { isHeld = false }: { readonly isHeld?: boolean | undefined } = {},
): boolean {
  const wasUsed = ({ activation, name, nodeId }: NormalizedVolumeCopy): boolean =>
    tx.tasks
      .byNode(nodeId)
      .filter((task) => !isTerminal(task.status.state) || task.endedAtMs >= (activation?.epoch ?? 0) * 1_000)
      .some((task) => !isPlaceholder(task) && mountsAny(task, [name]));
  if (isUndoSuspended(tx, copies) || !(isHeld || copies.some(awaitsActivation))) return false;
  return copies.every((copy) => awaitsActivation(copy) || !wasUsed(copy));
}

/**
 * Whether nothing may be undone for now. A held restore of the cluster's state does not know what happened after its
 * backup. A volume restore in progress has chosen its node and epoch from the new home, and a reactivated old home
 * would outrank it.
 */
export function isUndoSuspended(tx: ReadTx, copies: readonly NormalizedVolumeCopy[]): boolean {
  return (
    restoreHoldOf(tx) !== undefined || copies.some(({ name }) => copyChangeOf(tx, name, ["move"])?.kind === "restore")
  );
}

/** Whether its node had the copy when it last reported. */
export function isIntact(tx: ReadTx, { missing, nodeId, reported }: NormalizedVolumeCopy): boolean {
  return reported && !missing && tx.nodes.get(nodeId) !== undefined;
}

/**
 * Gives the services back to `previous`. Its new epoch also outranks an activation that the node has done but not yet
 * reported. If `previous` is not intact, the caller must know that there was none. If its node was removed, the
 * services stay with `copy` and wait, so that none starts empty.
 */
export function undoActivation(
  tx: WriteTx,
  { copy, previous }: { readonly copy: NormalizedVolumeCopy; readonly previous: NormalizedVolumeCopy | undefined },
): void {
  if (previous !== undefined && isIntact(tx, previous)) {
    const options = { services: copy.homeOf, replaces: [copy], undoneEpoch: epochOf(copy), now: tx.atMs };
    // Its data is still current, so its backups continue their series.
    activateCopy(tx, { ...previous, stale: false }, options);
    if (!copy.reported) tx.volumes.remove(copy.id);
    // A volume that only has the same name must not be retired.
    else if (copy.disk === undefined) tx.volumes.update({ ...copy, homeOf: [], activation: undefined, hasData: false });
  } else if (awaitsActivation(copy)) {
    for (const { id } of epochJobsOf(tx, copy)) tx.volumeJobs.remove(id);
    const isMissing = previous !== undefined && tx.nodes.get(previous.nodeId) !== undefined;
    const missingHome = { homeOf: copy.homeOf, hasData: true, missing: true, reported: true, stale: false };
    if (isMissing) tx.volumes.update({ ...previous, ...missingHome, retirement: undefined });
    tx.volumes.update({ ...copy, homeOf: isMissing ? [] : copy.homeOf, activation: undefined });
  }
}

/** Whether the copy's activation was taken back by a copy that is still current. Only its node knows if it was used. */
export function wasUndone(tx: ReadTx, copy: NormalizedVolumeCopy): boolean {
  return relativesOf(tx, copy).some(
    (other) => other.undoneEpoch === epochOf(copy) && !other.stale && isIntact(tx, other),
  );
}
