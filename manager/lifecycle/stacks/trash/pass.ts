// Deletes the contents of the stacks that are being purged and then their items, and the copies that never got an item.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { TrashItem } from "../../../../proto/gen/trash.ts";
import { hasEnded } from "../../../../proto/model/service/stack.ts";
import { type Pass, type Run, type StepResult, visit } from "../../../mechanisms/passes/pass.ts";
import { WakeTimes } from "../../../mechanisms/passes/wake-times.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { trashedStackOf } from "../../services/trash/contents.ts";
import { ONE_REMOVAL_MS } from "../../services/trash/copies.ts";

const SCANNED_PER_VISIT = 100;

export class TrashedStackPass implements Pass {
  readonly name = "removed stacks";
  /** All keys are stack names. */
  readonly #dirty = new Set<string>();
  readonly #wakes = new WakeTimes();

  observe({ kind, object }: StoreEvent): void {
    const isRestore = kind === "deployment" && object.trashItemId !== undefined;
    if (isRestore || kind === "trashedObject" || (kind === "trashItem" && trashedStackOf(object) !== undefined))
      this.#dirty.add(object.stack);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    this.#wakes.moveDue(now, this.#dirty);
    return visit(tx, this.#dirty, (stack) => this.#stack(tx, stack, { now, limit })) ? this.#wakes.next() : now;
  }

  #stack(tx: WriteTx, stack: string, { limit, now }: Run): StepResult {
    const restoring = tx.deployments.byStack(stack).flatMap((each) => (hasEnded(each) ? [] : (each.trashItemId ?? [])));
    const isPurged = ({ id, isPurging }: TrashItem): boolean => isPurging && !restoring.includes(id);
    const items = tx.trashItems.byStack(stack).filter((item) => trashedStackOf(item) !== undefined);
    const bySet = new Map(items.map((item) => [trashedStackOf(item)?.setId, item]));
    const all = tx.trashedObjects.byStack(stack);
    const copies = all.filter(({ setId }) => setId !== "");
    let wakeAtMs = Infinity;
    for (const [setId, set] of Map.groupBy(copies, (copy) => copy.setId)) {
      const item = bySet.get(setId);
      // No removal uses a set after ONE_REMOVAL_MS, and the rest of the time is a margin for a leader's clock.
      const endMs = Math.max(...set.map(({ meta }) => meta.createdAtMs)) + 2 * ONE_REMOVAL_MS;
      if (item === undefined && now < endMs) wakeAtMs = Math.min(wakeAtMs, endMs);
      if (item === undefined ? now < endMs : !isPurged(item)) continue;
      for (const { id, payloadId } of set) {
        if (!tx.fits(limit, [{ id }, { id: payloadId }])) return "full";
        tx.trashedObjects.remove(id);
        if (payloadId !== "" && tx.trashedObjects.byPayload(payloadId).length === 0)
          tx.trashedObjects.remove(payloadId);
      }
    }
    for (const { id } of items.filter(isPurged)) {
      if (!tx.fits(limit, [{ id }])) return "full";
      tx.trashItems.remove(id);
    }
    this.#wakes.delete(stack);
    if (wakeAtMs < Infinity) this.#wakes.set(stack, wakeAtMs);
    return Math.ceil(all.length / SCANNED_PER_VISIT);
  }
}
