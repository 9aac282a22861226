// When a slot misses the progress deadline, an update records it and moves on, and the waiting successor takes over
// when it can. If a volume move withdraws that successor, the update must forget the slot, or the old version would
// stay for ever.

import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { slotLabel } from "../../../../proto/model/task/name.ts";
import { isFailed } from "../../../../proto/model/task/state.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import type { Slot } from "../slots.ts";
import { isCreatedByUpdate } from "./failure.ts";

/** Call it in the transaction that withdraws the successor. A slot where the new version has failed stays recorded. */
export function retrySlot(tx: WriteTx, service: NormalizedService, { current, tasks }: Slot): void {
  const { updateStatus: status } = service;
  const isOther = (label: string): boolean => label !== slotLabel(current);
  if (status === undefined || [...status.failedSlots, ...status.forgivenSlots].every(isOther)) return;
  if (tasks.some((task) => isCreatedByUpdate(task, service) && isFailed(task.status.state))) return;
  const failedSlots = status.failedSlots.filter(isOther);
  const forgivenSlots = status.forgivenSlots.filter(isOther);
  tx.services.update({ ...service, updateStatus: { ...status, failedSlots, forgivenSlots } });
}
