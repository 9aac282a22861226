// Completes every start-first replacement: stops the predecessor once its successor is running, or once it has exited
// on its own. The pass that created the successor chose start-first.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { isTerminal, isServing } from "../../../proto/model/task/state.ts";
import type { Stalls } from "../../operations/stall-clock.ts";
import { type Pass, type StepResult, type TimedRun, earlier, visit } from "../passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { slotKey } from "../../persistence/store/slot-name.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { isSuspended } from "./update/held-back.ts";
import { sparedUntil } from "./update/probation.ts";
import { isReverting, stopTask } from "./new-task.ts";
import { slotOf } from "./slots.ts";

export class SucceedPass implements Pass {
  readonly name = "succeed";
  /** Slot keys. */
  readonly #dirty = new Set<string>();
  /** Slots whose predecessor runs on while the successor's version is on probation, and when to check them again. */
  readonly #spared = new Map<string, UnixMs | null>();

  observe(event: StoreEvent): void {
    for (const key of this.#spared.keys()) this.#dirty.add(key);
    this.#spared.clear();
    if (event.kind === "task") this.#dirty.add(slotKey(event.object));
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    for (const [key, at] of this.#spared) if (at !== null && at <= now) this.#dirty.add(key);
    return visit(tx, this.#dirty, (key) => this.#slot(tx, key, { now, limit, stalls }))
      ? earlier([...this.#spared.values()])
      : now;
  }

  #slot(tx: WriteTx, key: string, { limit, stalls }: TimedRun): StepResult {
    this.#spared.delete(key);
    const slot = slotOf(tx, key);
    if (slot?.outgoing !== undefined) {
      const { current, outgoing } = slot;
      if (!isServing(current) && !isTerminal(outgoing.status.state)) return 1;
      // After a rollback the successor is stopped instead, even if it just started. In a paused update the old task is
      // restarted.
      const service = tx.services.get(current.serviceId);
      const isBack = service !== undefined && (isReverting(tx, slot, service) || isSuspended(slot, service));
      const until = isBack ? undefined : sparedUntil(tx, { current, outgoing }, stalls);
      if (until !== undefined) this.#spared.set(key, until);
      else if (!stopTask(tx, isBack ? current : outgoing, limit)) return "full";
    }
    return 1;
  }
}
