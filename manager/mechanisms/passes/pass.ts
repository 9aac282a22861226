// The interface of a pass, one reconciliation step of the leader. reconcile-loop.ts runs the passes in a fixed order in
// one store transaction.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { Stalls } from "../../operations/stall-clock.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";

/** A pass is pure: it reads and writes only `tx`, uses no clock but `now`, and never waits. */
export interface Pass {
  readonly name: string;
  /**
   * Set if the pass continues work that other passes start. Those may use only half of a run's changes, which leaves
   * room for this one, so that work does not pile up.
   */
  readonly carriesOn?: true;
  /** Set if the pass sees the tasks that a restore keeps outside their slots. They are hidden from other passes. */
  readonly seesKeptTasks?: true;
  /**
   * Marks objects dirty after a change, whether committed or made by an earlier pass in this run. It must be idempotent
   * and store only ids, because the event may be stale. It receives every object once at the start of a term.
   */
  observe(event: StoreEvent): void;
  /**
   * Reconciles the dirty objects. It must check `tx.fits(limit, ...)` before each step and leave dirty what does not
   * fit. Returns the time of its next run (`now` if it stopped early), or null. `stalls` is the stall clock at `now`.
   */
  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null;
}

/** The arguments of `Pass.run` that each of its steps needs. */
export interface Run {
  readonly now: UnixMs;
  readonly limit: number;
}

/** A run whose steps have stall limits. */
export interface TimedRun extends Run {
  readonly stalls: Stalls;
}

/** Generates ids. It is injected so that a seed reproduces a run. */
export type NewId = () => string;

/** The number of objects that a step visited, or "full" if the transaction has no room for its writes. */
export type StepResult = number | "full";

/** Approximate limit on objects that all passes visit in one run, which takes a few milliseconds. */
const RUN_VISITS_MAX = 1_500;
/** Bounds on objects per `visit`. The minimum lets every pass make progress even if earlier ones used up the budget. */
const VISITS_MAX = 500;
const VISITS_MIN = 25;

/**
 * Runs `step` on ids from `dirty`, removing each. Returns false if it stopped early, leaving the remaining ids dirty,
 * including one that did not fit. Ids that `step` marks wait for the next run.
 */
export function visit(
  tx: Pick<WriteTx, "looked" | "looks">,
  dirty: Set<string>,
  step: (id: string) => StepResult,
): boolean {
  if (dirty.size === 0) return true;
  const most = Math.max(VISITS_MIN, Math.min(VISITS_MAX, RUN_VISITS_MAX - tx.looks));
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

/** Copies only the ids that can be visited, because copying all of them would cost more than the visits. */
function firstOf(dirty: ReadonlySet<string>, most: number): readonly string[] {
  const ids: string[] = [];
  for (const id of dirty) {
    if (ids.length >= most) break;
    ids.push(id);
  }
  return ids;
}

/** Returns the earliest wake-up time, where null means never. */
export function earlier(times: readonly (UnixMs | null)[]): UnixMs | null {
  let first: UnixMs | null = null;
  for (const time of times) if (time !== null && (first === null || time < first)) first = time;
  return first;
}
