// Marks the items whose period has passed. It adds up short intervals instead of comparing dates, so neither a wrong
// clock nor an outage, during which nobody could restore anything, purges an item early.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { restoreHoldOf } from "../../../proto/model/restore.ts";
import { type NormalizedTrashItem, trashPeriodOf } from "../../../proto/model/trash.ts";
import type { Pass } from "../../mechanisms/passes/pass.ts";
import { isVolumeItem, restoreFrom } from "../../mechanisms/trash/items.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";

/** A jump of the clock counts as at most two ticks. */
const TICK_MS = { min: 1_000, max: 60_000 };
/** How often in a period an item's count is stored. A new leader repeats the time since then. */
const CHECKPOINTS = 72;

export class TrashPeriodPass implements Pass {
  readonly name = "trash period";
  /** The time that this pass has counted. */
  #elapsedMs = 0;
  /** By item, the value of `#elapsedMs` at which its count was zero. */
  #starts = new Map<string, number>();
  #last: { readonly atMs: UnixMs; readonly nextAtMs: UnixMs; readonly tickMs: number } | undefined;
  #isDirty = false;

  observe({ kind, object }: StoreEvent): void {
    this.#isDirty ||= kind === "cluster" || (kind === "trashItem" && !this.#starts.has(object.id));
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    const last = this.#last;
    if (!this.#isDirty && last === undefined) return null;
    if (!this.#isDirty && last !== undefined && now >= last.atMs && now < last.nextAtMs) return last.nextAtMs;
    if (last !== undefined) this.#elapsedMs += Math.min(2 * last.tickMs, Math.max(0, now - last.atMs));
    // A restored state may lack the restores since, so nothing is purged before an admin has applied it.
    const items = restoreHoldOf(tx) === undefined ? tx.trashItems.all().filter(({ isPurging }) => !isPurging) : [];
    const startOf = ({ countedMs, id }: NormalizedTrashItem): number =>
      this.#starts.get(id) ?? this.#elapsedMs - countedMs;
    this.#starts = new Map(items.map((item) => [item.id, startOf(item)]));
    const periodMs = trashPeriodOf(tx.clusters.all()[0]?.spec);
    const checkpointMs = Math.max(TICK_MS.min, Math.ceil(periodMs / CHECKPOINTS));
    const tickMs = Math.min(TICK_MS.max, checkpointMs);
    let waitMs = tickMs;
    for (const item of items) {
      const countedMs = Math.floor(this.#elapsedMs - startOf(item));
      const isPurging = countedMs >= periodMs && !isBeingRestored(tx, item);
      if (countedMs < periodMs) waitMs = Math.min(waitMs, periodMs - countedMs);
      if (!isPurging && Math.abs(now - (item.countedAtMs || item.meta.createdAtMs)) < checkpointMs) continue;
      if (!tx.fits(limit, [item])) {
        waitMs = 0;
        break;
      }
      tx.trashItems.update({ ...item, isPurging, countedMs, countedAtMs: Math.floor(now) });
    }
    this.#isDirty = false;
    this.#last = items.length === 0 ? undefined : { atMs: now, nextAtMs: now + waitMs, tickMs };
    return this.#last?.nextAtMs ?? null;
  }
}

function isBeingRestored(view: ReadTx, item: NormalizedTrashItem): boolean {
  return isVolumeItem(item) && restoreFrom(view, item) !== undefined;
}
