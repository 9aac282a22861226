// A rollback, or an update to another image, cannot be undone once it has started a task. A command that waits for one
// is therefore rejected beforehand if it is sure to fail halfway.

import { preconditionError } from "../../../proto/base/errors.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { imageWithDigest } from "../../../proto/model/image/service-image.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { isJob, replicasOf } from "../../../proto/model/service/mode.ts";
import { isRollback } from "../../../proto/model/service/update-plan.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import { isServing } from "../../../proto/model/task/state.ts";
import type { ReadTx } from "../../store/tx.ts";
import { followsMove } from "../../volumes/moves/holds.ts";
import { isHeldByVolume, obstacleFor } from "../../volumes/obstacle.ts";
import { nextTaskOf } from "../../volumes/uses.ts";

/** Throws FailedPrecondition. A node that is down does not count, because it must not hold up an urgent rollback. */
export function checkNoTaskHeld(tx: ReadTx, before: NormalizedService, after: NormalizedService): void {
  const { spec, updateStatus } = after;
  const hasNewImage = imageWithDigest(spec.task.container) !== imageWithDigest(before.spec.task.container);
  if (!(hasNewImage || isRollback(updateStatus)) || after.specVersion === before.specVersion) return;
  if (isJob(spec) || (updateStatus?.canary ?? 0) > 0 || followsMove(tx, before)) return;
  for (const task of tx.tasks.byService(after.id)) {
    const stays = isServing(task) && task.slot <= (replicasOf(spec) ?? Infinity);
    if (!stays || tx.nodes.get(task.nodeId)?.status.state !== NodeStatus_State.READY) continue;
    const isHeld = isOutdated(tx, task, after) && isHeldByVolume(tx, after, task);
    const obstacle = isHeld ? obstacleFor(tx, after, nextTaskOf(after, task.slot)) : undefined;
    if (obstacle !== undefined)
      throw preconditionError(
        `nothing was changed, because task ${taskName(task)} cannot be replaced now: ${obstacle}\nTo change the other tasks now and this one later, add --detach.`,
      );
  }
}
