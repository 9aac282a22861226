// The second half of every start-first replacement: the task before stops when its successor runs, and when it has ended by itself
// nobody waits for it any more. Which tasks are replaced so is said by the pass that made the successor.

import type { UnixMs } from "../../proto/base/clock.ts";
import { isEnded, isServing } from "../../proto/model/task-state.ts";
import { type Pass, type StepResult, visit } from "../pass.ts";
import type { StoreEvent } from "../store/events.ts";
import { slotKey } from "../store/slot-name.ts";
import type { WriteTx } from "../store/tx.ts";
import { isSuspended } from "./held-back.ts";
import { isReturning, stopTask } from "./new-task.ts";
import { slotOf } from "./slots.ts";

export class SucceedPass implements Pass {
  readonly name = "succeed";
  /** Keys of slots. */
  readonly #dirty = new Set<string>();

  observe(event: StoreEvent): void {
    if (event.kind === "task") this.#dirty.add(slotKey(event.object));
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    return visit(tx, this.#dirty, (key) => this.#slot(tx, key, limit)) ? null : now;
  }

  #slot(tx: WriteTx, key: string, limit: number): StepResult {
    const slot = slotOf(tx, key);
    if (slot?.outgoing !== undefined) {
      const { current, outgoing } = slot;
      if (!isServing(current) && !isEnded(outgoing.status.state)) return 1;
      // After a rollback it is the successor that has to go, even if it has just come up; in a paused update the old task is restarted.
      const service = tx.services.get(current.serviceId);
      const isBack = service !== undefined && (isReturning(tx, slot, service) || isSuspended(slot, service));
      if (!stopTask(tx, isBack ? current : outgoing, limit)) return "full";
    }
    return 1;
  }
}
