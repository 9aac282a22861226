// What the leader's behaviour is made of. leader.ts runs the passes in a fixed order inside one store transaction.

import type { UnixMs } from "../proto/base/clock.ts";
import type { StoreEvent } from "./store/events.ts";
import type { WriteTx } from "./store/tx.ts";

/** One concern of the leader. Pure: reads and writes only `tx`, knows no clock but `now`, never waits. */
export interface Pass {
  readonly name: string;
  /** It carries on what other passes began: they leave it half of a run's changes, so that what they begin does not pile up. */
  readonly carriesOn?: true;
  /** It is shown the tasks that a restore keeps outside their slots. Other passes act as if those were not there. */
  readonly seesKeptTasks?: true;
  /**
   * Marks what a change made dirty: a committed one, or one that an earlier pass made in this very run. Keeps ids, never objects,
   * for the change may be old. Idempotent; is fed every object once when leadership begins.
   */
  observe(event: StoreEvent): void;
  /**
   * Brings the dirty part in order; before each step it asks `tx.fits(limit, ...)`, and what does not fit stays dirty. Returns when
   * it wants to run again (ms since epoch; `now` when it stopped before the end), or null.
   */
  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null;
}

/** Fresh ids, handed in so that a seed replays a run. */
export type NewId = () => string;

/** What a step came to: objects looked at, or `full` when the transaction has no room for what it has to write. */
export type StepResult = number | "full";

/** Objects that all passes look at in one run, about: a few milliseconds. */
const RUN_LOOKS_MAX = 1_500;
/** Objects of one `visit`, at most and when earlier ones left nothing: everyone comes forward a little in each run. */
const LOOKS_MAX = 500;
const LOOKS_MIN = 25;

/**
 * Takes ids out of `dirty` one by one. False when it stopped before the end; the rest, and the id that did not fit, stay dirty. What
 * `step` marks is for the next run.
 */
export function visit(
  tx: Pick<WriteTx, "looked" | "looks">,
  dirty: Set<string>,
  step: (id: string) => StepResult,
): boolean {
  const most = Math.max(LOOKS_MIN, Math.min(LOOKS_MAX, RUN_LOOKS_MAX - tx.looks));
  const isAll = dirty.size <= most;
  let looks = 0;
  const ids = firstOf(dirty, most);
  for (const [position, id] of ids.entries()) {
    dirty.delete(id);
    const result = step(id);
    if (result === "full") {
      dirty.add(id);
      return false;
    }
    looks += result + 1;
    tx.looked(result + 1);
    if (looks >= most) return isAll && position === ids.length - 1;
  }
  return isAll;
}

/** As many as may be looked at: a copy of all would cost more than the looks. */
function firstOf(dirty: ReadonlySet<string>, most: number): readonly string[] {
  const ids: string[] = [];
  for (const id of dirty) {
    if (ids.length >= most) break;
    ids.push(id);
  }
  return ids;
}

/** The earlier of two times to wake; null: never. */
export function earlier(times: readonly (UnixMs | null)[]): UnixMs | null {
  let first: UnixMs | null = null;
  for (const time of times) if (time !== null && (first === null || time < first)) first = time;
  return first;
}
