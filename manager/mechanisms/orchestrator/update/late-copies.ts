// Ends the update that moves a file from private copies to its volume, if one of several writers first changes its copy
// meanwhile. Copies cannot be merged, so the service returns to them, and the next `up` asks before it leaves them
// behind.

import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import { quoted } from "../../../../proto/model/note.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { isRollback } from "../../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../../proto/model/service/working-spec.ts";
import { slotLabel, taskName } from "../../../../proto/model/task/name.ts";
import { withKeptCopies } from "../../../../proto/model/volume/kept-copies.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { lateCopiesOf } from "../../volumes/kept-copies.ts";
import { type RollbackFacts, type Verdict, rolledBack } from "./status.ts";

/** Returns undefined if there is no such copy. The update is rolled back whatever its failure action. */
export function afterLateCopy(tx: ReadTx, service: NormalizedService, facts: RollbackFacts): Verdict | undefined {
  const { updateStatus: status } = service;
  const earlier = workingSpecOf(service);
  if (status === undefined || earlier === undefined || isRollback(status)) return undefined;
  const { failedSlots, forgivenSlots } = status;
  // Where no rollback is possible, the update pauses once for each slot.
  const late = lateCopiesOf(tx, service).filter(({ task }) => !forgivenSlots.includes(slotLabel(task)));
  if (late[0] === undefined) return undefined;
  const { mount, task } = late[0];
  const { mounts } = earlier.task.container;
  const failed = {
    ...service,
    workingSpec: withMounts(earlier, withKeptCopies(mounts, [...late.map((each) => each.mount), ...mounts])),
    updateStatus: { ...status, failedSlots: [...failedSlots, slotLabel(task)] },
  };
  const volume = mount.source.replace("{{.Task.Slot}}", slotLabel(task));
  const reason = `because ${taskName(task)} first wrote to ${mount.target} during the update, and its copy in volume ${volume} would be left behind: run "tsswarm up" again to review that`;
  return rolledBack(failed, quoted(reason), facts);
}
