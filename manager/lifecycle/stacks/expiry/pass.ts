// Counts down the lifetimes of stacks and removes those that have expired. It adds up short intervals instead of
// comparing dates, so neither a wrong clock nor an outage, during which nobody could deploy, deletes anything early.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { ExpiryState, type NormalizedExpiry, hasExpired } from "../../../../proto/model/service/expiry.ts";
import { hasEnded } from "../../../../proto/model/service/stack.ts";
import { endedByStackRemoval } from "../../services/ended-protection.ts";
import { expiryOf, putExpiry } from "../../services/ownership/stack-expiry.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import { type NewId, type Pass, visit } from "../../../mechanisms/passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { WakeTimes } from "../../../mechanisms/passes/wake-times.ts";
import { TransactionFull, write } from "../rollout/turn.ts";
import { type ExpiryRun, advanceExpired } from "./removal.ts";

const POLL_MS = 250;
/** A jump of the clock counts as at most two ticks. */
const TICK_MS = { min: 1_000, max: 60_000 };
/** How often the rest of a lifetime is stored. A new leader repeats the time since then. */
const CHECKPOINTS = 50;
const DRIFT_MS_MAX = 2_000;

interface Countdown {
  /** The version of the stored expiry that it continues. */
  readonly from: string;
  readonly remainingMs: number;
  readonly atMs: UnixMs;
}

export class ExpiryPass implements Pass {
  readonly name = "expiry";
  readonly #newId: NewId;
  /** All keys are stack names. */
  readonly #dirty = new Set<string>();
  readonly #wakes = new WakeTimes();
  readonly #countdowns = new Map<string, Countdown>();
  #lastRunMs = 0;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe({ kind, object }: StoreEvent): void {
    if (kind === "expiration" || kind === "deployment") this.#dirty.add(object.stack);
  }

  run(tx: WriteTx, now: UnixMs, limit: number, stalls: Stalls): UnixMs | null {
    this.#wakes.moveDue(now < this.#lastRunMs ? Infinity : now, this.#dirty);
    this.#lastRunMs = now;
    const seen = visit(tx, this.#dirty, (stack) => {
      try {
        this.#stack({ tx, now, limit, stalls, newId: this.#newId }, stack);
        return 1;
      } catch (error) {
        if (error instanceof TransactionFull) return "full";
        throw error;
      }
    });
    return seen ? this.#wakes.next() : now;
  }

  #stack(run: ExpiryRun, stack: string): void {
    const { now, tx } = run;
    const expiry = expiryOf(tx, stack);
    const last = this.#countdowns.get(stack);
    this.#wakes.delete(stack);
    this.#countdowns.delete(stack);
    if (expiry !== tx.expirations.byStack(stack)[0]) write(run, () => putExpiry(tx, stack, expiry));
    if (expiry === undefined) return;
    if (hasExpired(expiry)) {
      this.#wakes.set(stack, now + POLL_MS);
      advanceExpired(run, expiry);
    } else if (expiry.lifetimeMs > 0 && tx.deployments.byStack(stack).every(hasEnded)) this.#count(run, expiry, last);
  }

  #count(run: ExpiryRun, expiry: NormalizedExpiry, last: Countdown | undefined): void {
    const { now, tx } = run;
    const { id, lifetimeMs, renewals, stack } = expiry;
    const from = `${id} ${renewals}`;
    const checkpointMs = Math.max(TICK_MS.min, Math.ceil(lifetimeMs / CHECKPOINTS));
    const tickMs = Math.min(TICK_MS.max, checkpointMs);
    const start = last?.from === from ? last : { remainingMs: expiry.remainingMs, atMs: now };
    const remainingMs = Math.max(0, start.remainingMs - Math.min(2 * tickMs, Math.max(0, now - start.atMs)));
    this.#countdowns.set(stack, { from, remainingMs, atMs: now });
    this.#wakes.set(stack, now + Math.min(tickMs, remainingMs));
    const expiresAtMs = Math.ceil(now + remainingMs);
    const hasDrifted = Math.abs(expiresAtMs - expiry.expiresAtMs) > DRIFT_MS_MAX;
    if (remainingMs > 0 && !hasDrifted && expiry.remainingMs - remainingMs < checkpointMs) return;
    // If the removal would end the backups or replicas of data that stays in use, a user has to confirm it. Nobody can
    // be asked here, so the expiry is paused instead.
    if (remainingMs === 0 && endedByStackRemoval(tx, stack).length > 0) {
      write(run, () => tx.expirations.update({ ...expiry, lifetimeMs: 0 }));
      return;
    }
    const state = remainingMs > 0 ? ExpiryState.COUNTING : ExpiryState.EXPIRED;
    write(run, () => tx.expirations.update({ ...expiry, state, expiresAtMs, remainingMs: Math.ceil(remainingMs) }));
  }
}
