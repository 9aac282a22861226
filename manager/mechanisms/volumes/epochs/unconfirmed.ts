// Handles the copies without an epoch on nodes that stay down during a restore's hold. Only their tasks would show
// whether a service switched to such a copy after the backup.

import type { NormalizedNode, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { ranSinceRestore, restoreHoldOf } from "../../../../proto/model/restore.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { epochOf } from "../../../../proto/model/volume/epoch.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isHome } from "../copies.ts";
import { slotsOn } from "../placement/rule.ts";
import { tasksOfSlot } from "../placement/slots.ts";
import { prefersWaiting } from "../requirements.ts";

/** Returns the records to write when the hold ends. A copy is in conflict at once, or when its node reports data. */
export function unconfirmedCopies(tx: ReadTx, node: NormalizedNode): readonly NormalizedVolumeCopy[] {
  return tx.volumes
    .byNode(node.id)
    .filter((copy) => isPlainSpare(copy) && !copy.inConflict && tx.volumes.byName(copy.name).some(isHome))
    .map((copy) =>
      mayBeNewest(tx, copy) ? { ...copy, stale: false, inConflict: true } : { ...copy, reported: false },
    );
}

/**
 * Whether the copy, on a node that has not reported since the restore, may be newer than the home. It is false if a
 * task of the home's services has run since the restore, so that a stray volume cannot stop a running service.
 */
export function mayBeNewest(tx: ReadTx, copy: NormalizedVolumeCopy): boolean {
  const hold = restoreHoldOf(tx);
  const node = tx.nodes.get(copy.nodeId);
  if (node === undefined || hold?.unreportedNodeIds.includes(node.id) !== true) return false;
  // A record that changed during the hold is a former home, which a newer task or the operator has replaced.
  if (!isPlainSpare(copy) || !copy.hasData || copy.meta.updatedAtMs >= hold.restoredAtMs) return false;
  const homes = tx.volumes.byName(copy.name).filter(isHome);
  const slots = homes.flatMap((home) => slotsOn(tx, home));
  const tasks = slots.flatMap((slot) => tasksOfSlot(tx, slot));
  if (tasks.some((task) => task.nodeId !== "" && ranSinceRestore(hold, task))) return false;
  return slots.some(
    ({ service }) => prefersWaiting(tx, service) && (copy.stale || meetsPlacement(node, service.spec.task.placement)),
  );
}

function isPlainSpare(copy: NormalizedVolumeCopy): boolean {
  return copy.reported && !copy.shared && !isHome(copy) && epochOf(copy) === 0 && copy.retirement === undefined;
}
