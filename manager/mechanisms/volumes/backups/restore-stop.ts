// `volume restore --stop`. The tasks are replaced by ones that wait for the restore. No service changes, so however the
// restore ends, there is nothing to put back.

import { hasSucceeded } from "../jobs.ts";
import { seedOf, snapshotOf } from "../../../../proto/model/volume/jobs.ts";
import { VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import type { NormalizedVolumeRestore } from "../../../../proto/model/volume/objects.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { whyHeldBack } from "./restore-download.ts";
import { unreservedNodes } from "./restore-reservations.ts";
import { groupOf, isHeldByDeployment, tasksInTheWay } from "./restores.ts";

/**
 * The tasks that restores with `--stop` need stopped now. To avoid a needless outage, none is stopped until the nodes
 * have confirmed that no standalone container uses the volume, or while the restore waits for a backup or a report.
 */
export function tasksToStop(tx: WriteTx): readonly NormalizedTask[] {
  const isClear = (restore: NormalizedVolumeRestore): boolean =>
    restore.error === "" &&
    !isStagingBeside(tx, restore) &&
    !isHeldByDeployment(tx, restore) &&
    unreservedNodes(tx, restore).length === 0 &&
    whyHeldBack(tx, restore) === undefined;
  return tx.volumeRestores
    .all()
    .filter((restore) => restore.stop && restore.phase === Phase.DOWNLOADING && groupOf(tx, restore).every(isClear))
    .flatMap((restore) => tasksInTheWay(tx, restore));
}

/**
 * Whether the restore is still staging project files or a snapshot. Unlike a backup, those usually replace data that
 * works, so the tasks keep running until the files are ready.
 */
function isStagingBeside(tx: WriteTx, { id }: NormalizedVolumeRestore): boolean {
  return tx.volumeJobs.byOwner(id).some((job) => (seedOf(job) ?? snapshotOf(job)) !== undefined && !hasSucceeded(job));
}

/** Says why the task could not be stopped and started again. */
export function whyNotStoppable(tx: WriteTx, task: NormalizedTask): string | undefined {
  if (restoreHoldOf(tx) !== undefined) return 'apply the restored state first, with "tsswarm system restore --apply"';
  const node = tx.nodes.get(task.nodeId);
  if (node === undefined || node.spec.availability === NodeSpec_Availability.ACTIVE) return undefined;
  const host = nodeName(node);
  return `it could not start on ${host} again, so run "tsswarm node update --availability active ${host}" first, or stop its service`;
}
