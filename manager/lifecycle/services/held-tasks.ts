// A rollback, or an update to another image, cannot be undone once it has started a task. A command that waits for one
// is therefore rejected beforehand if it is sure to fail halfway.

import { preconditionError } from "../../../proto/base/errors.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { imageWithDigest } from "../../../proto/model/image/service-image.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { isJob, replicasOf } from "../../../proto/model/service/mode.ts";
import { isRollback } from "../../../proto/model/service/update-plan.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import { isServing } from "../../../proto/model/task/state.ts";
import { isPerSlot } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { followsMove } from "../../mechanisms/volumes/moves/holds.ts";
import { obstacleOf, waitsForVolumes } from "../../mechanisms/volumes/obstacle.ts";
import { requirementsOf } from "../../mechanisms/volumes/requirements.ts";
import { nextTaskOf } from "../../mechanisms/volumes/uses.ts";

/** Throws FailedPrecondition. A node that is down does not count, because it must not hold up an urgent rollback. */
export function checkNoTaskHeld(tx: ReadTx, before: NormalizedService, after: NormalizedService): void {
  const { spec, updateStatus } = after;
  const hasNewImage = imageWithDigest(spec.task.container) !== imageWithDigest(before.spec.task.container);
  if (!(hasNewImage || isRollback(updateStatus)) || after.specVersion === before.specVersion) return;
  if (isJob(spec) || (updateStatus?.canary ?? 0) > 0 || followsMove(tx, before)) return;
  const done = tx.tasks.byService(after.id).filter((task) => isServing(task) && !isOutdated(tx, task, after));
  const doneSlots = new Set(done.map(({ slot }) => slot));
  // Slots that share their data are held together.
  const slots = Math.min(replicasOf(spec) ?? 0, spec.task.container.mounts.some(isPerSlot) ? Infinity : 1);
  for (let slot = 1; slot <= slots; slot += 1) {
    const obstacle = doneSlots.has(slot) ? undefined : lastingObstacle(tx, after, slot);
    if (obstacle !== undefined)
      throw preconditionError(
        `nothing was changed, because a new task ${spec.name}.${slot} cannot start now: ${obstacle}\nTo make the change anyway and let that task wait, add --detach.`,
      );
  }
}

function lastingObstacle(tx: ReadTx, service: NormalizedService, slot: number): string | undefined {
  const requirements = requirementsOf(tx, service, nextTaskOf(service, slot));
  const copies = requirements.flatMap((each) => each.copies);
  const isUp = copies.every(({ nodeId }) => tx.nodes.get(nodeId)?.status.state === NodeStatus_State.READY);
  const isHeld = isUp && copies.some(({ hasData }) => hasData) && waitsForVolumes(tx, service);
  return isHeld ? obstacleOf(tx, service, requirements) : undefined;
}
