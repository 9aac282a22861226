// The home's side of a lease, for one volume and the rest of its group: it arms a lease that has enough time left,
// and disarms it before it expires.
// Invariant: from before the request to arm until the leader has confirmed the disarming, the lease is on disk and the
// guard holds the writers to its deadline. Only one lease at a time is in that state.

import { abortable, childSignal } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, hasReason } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { retry } from "../../../proto/base/retry.ts";
import { ARM_MS, DISARM_MS, type Grant, REARM_MS, SHORT, deadlineOf } from "../../../proto/model/volume/lease.ts";
import type { Orders, Term } from "./keeper/types.ts";
import { BEHIND, SILENT, TermWatch, whyNotArmable } from "./term-watch.ts";
import {
  type Guard,
  type Lease,
  type LeaseEnd,
  type LeaseLeader,
  type LeaseRecord,
  type Renewal,
  volumesOf,
} from "./types.ts";

const CHECK_MS = 250;
const REPLACED_CHECK_MS = 500;
const ARM_RETRY_MS = 1_000;
/** While the standby's keeper waives, its daemon may be gone, and may not know that the leader has removed the lease. */
const CONFIRM_MS = 10_000;

export const REPLACED: LeaseEnd = { reason: "the leader has replaced the lease", planned: true };
const RESTARTED: LeaseEnd = { reason: "the home's daemon has restarted", planned: false };

export interface HolderDeps {
  readonly guardOf: (lease: Lease) => Guard;
  readonly record: LeaseRecord;
  readonly leader: LeaseLeader;
  /** Why the guard could not stop all writers now. */
  readonly obstacle: (lease: Lease) => string | undefined;
  /** Whether a container writes to the copy, or could still mount it. */
  readonly isWritable: (volume: string) => boolean;
  readonly hasWriters: (volume: string) => boolean;
  /** What the keeper has been granted for a short lease. */
  readonly termOf: (leaseId: string) => Term | undefined;
  /** Passes `orders` to the keeper at once. */
  readonly publish: () => void;
  /** The guard's clock, and an ID that is new in each run of the daemon. */
  readonly bootMs: () => number;
  readonly clockId: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborting it leaves the guard and the record to the next daemon. */
  readonly signal: AbortSignal;
}

interface Held {
  readonly lease: Lease;
  readonly guard: Guard;
  /** It is from an earlier daemon. */
  readonly isFound?: true;
  /** Undefined if `take` must not change the guard's deadline. */
  deadlineMs: number | undefined;
  /** Why the deadline is not later. */
  limit: string;
  /** As in the latest grant. */
  snapshotMs?: number;
  isReplaced?: true;
  end?: LeaseEnd;
}

export class LeaseHolder {
  readonly #deps: HolderDeps;
  readonly #changed = new Notifier();
  /** The short leases whose standbys are connected. */
  readonly #offers = new Set<{ readonly lease: Lease }>();
  #held: Held | undefined;
  #endedId = "";
  #flushMs = 0;
  #disarmed: Promise<void> = Promise.resolve();
  #armedMs = -Infinity;
  #problem = "";

  /** `found` is the lease that an earlier daemon left on disk. */
  constructor(deps: HolderDeps, found?: Lease) {
    this.#deps = deps;
    if (found === undefined) return;
    const end = found.isShort ? {} : { end: RESTARTED };
    this.#hold({ lease: found, isFound: true, deadlineMs: undefined, limit: "", ...end });
  }

  /** The lease that the leader may have as armed. */
  get lease(): Lease | undefined {
    return this.#held?.lease;
  }

  get isIdle(): boolean {
    return this.#held === undefined && this.#offers.size === 0;
  }

  /** Whether the leader has said that another copy took over. */
  get isReplaced(): boolean {
    return this.#held?.isReplaced === true;
  }

  /** Whether an automatic failover could lose what was written before that time. */
  mayLose(bootMs: number): boolean {
    const held = this.#held;
    return held !== undefined && ((this.#deps.termOf(held.lease.id) ?? held).snapshotMs ?? 0) < bootMs;
  }

  /** Asks the standby of a short lease to fetch what was written before that time. */
  flush(bootMs: number): void {
    this.#flushMs = bootMs;
  }

  /** The leases that the keeper must renew. */
  orders(): Orders["homes"] {
    const held = this.lease;
    const leases = [...this.#offers].map(({ lease }) => lease).concat(held?.isShort ? held : []);
    const hasWriters = ({ id }: Lease): boolean => id === held?.id && volumesOf(held).some(this.#deps.hasWriters);
    const shared = { problem: this.#problem, flushMs: this.#flushMs };
    return Object.fromEntries(leases.map((lease) => [lease.id, { ...shared, hasWriters: hasWriters(lease) }]));
  }

  /** Has the keeper renew a short lease until the signal aborts, and longer if the lease has been armed by then. */
  async offer(lease: Lease, signal: AbortSignal): Promise<never> {
    const { bootMs, clock, obstacle, termOf } = this.#deps;
    const offer = { lease };
    this.#offers.add(offer);
    try {
      for (;;) {
        await clock.sleep(CHECK_MS, signal);
        const term = termOf(lease.id);
        if (term === undefined || [this.#endedId, this.lease?.id].includes(lease.id)) continue;
        if (this.#held !== undefined) this.end(REPLACED);
        else {
          const problem = obstacle(lease) ?? whyNotArmable(term, bootMs());
          if (problem !== undefined) this.#problem = problem;
          else if (bootMs() - this.#armedMs >= SHORT.rearmMs) this.#hold({ lease, deadlineMs: undefined, limit: "" });
        }
      }
    } finally {
      this.#offers.delete(offer);
    }
  }

  renewal(): Renewal {
    return { clockId: this.#deps.clockId, sentMs: this.#deps.bootMs(), problem: this.#problem };
  }

  take(lease: Lease, grant: Grant): void {
    const { bootMs, clockId, obstacle } = this.#deps;
    if (grant.clockId !== clockId || Math.max(grant.sentMs, grant.snapshotMs) > bootMs()) return;
    const deadlineMs = deadlineOf(grant, lease.maxLossMs);
    const limit = deadlineMs < deadlineOf(grant, Infinity) ? BEHIND : SILENT;
    const held = this.#held;
    if (held === undefined) {
      const problem = obstacle(lease) ?? (deadlineMs - bootMs() < ARM_MS ? limit : undefined);
      if (problem !== undefined) this.#problem = problem;
      else if (bootMs() - this.#armedMs >= REARM_MS) this.#hold({ lease, deadlineMs, limit });
    } else if (held.lease.id !== lease.id) this.end(REPLACED);
    else if (held.deadlineMs !== undefined && deadlineMs >= held.deadlineMs) {
      held.guard.setDeadline(deadlineMs);
      Object.assign(held, { deadlineMs, limit, snapshotMs: grant.snapshotMs });
    }
  }

  /** Resolves once the guard is gone. After an abort, the disarming continues. */
  disarm(end: LeaseEnd, signal: AbortSignal): Promise<void> {
    this.end(end);
    return abortable(this.#disarmed, signal);
  }

  /** Lets the writers run until the leader responds. Only an operator can know that the standby has not taken over. */
  unfence(): void {
    if (this.#held === undefined) return;
    this.end({ reason: "an operator has unfenced the volume", planned: false });
    this.#fixDeadline(this.#held, Number.MAX_SAFE_INTEGER);
  }

  /** Starts to disarm the lease, if one is held. */
  end(end: LeaseEnd): void {
    if (this.#held !== undefined) this.#held.end ??= end;
    this.#changed.raise();
  }

  #fixDeadline(held: Held, ms: number): void {
    held.deadlineMs = undefined;
    held.guard.setDeadline(ms);
  }

  #hold(taken: Omit<Held, "guard">): void {
    const { clock, guardOf, logger, signal } = this.#deps;
    const held: Held = { ...taken, guard: guardOf(taken.lease) };
    const { volume } = held.lease;
    const onRetry = (error: unknown, attempt: number): void => {
      if (attempt === 1) logger.warn("failed to disarm a lease; retrying", { volume, error: errorText(error) });
    };
    const run = async (): Promise<void> => {
      const cause = await (held.lease.isShort ? this.#armShort(held) : this.#arm(held)).catch(errorText);
      const { planned, reason } = (held.end ??= { reason: cause, planned: false });
      logger[planned ? "info" : "warn"]("disarming automatic failover", { volume, reason });
      this.#problem = reason;
      await retry({ clock, signal, delay: CHECK_MS, onRetry }, () => this.#disarm(held, { planned, reason }));
      this.#held = undefined;
      this.#endedId = held.lease.id;
    };
    this.#held = held;
    this.#disarmed = run().catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
  }

  /** Resolves when the lease must be disarmed, with the cause unless it has an `end`. */
  async #arm(held: Held): Promise<string> {
    const { bootMs, clock, leader, logger, record, signal } = this.#deps;
    const { guard } = held;
    const lasts = (): boolean => held.end === undefined && (held.deadlineMs ?? 0) - bootMs() >= DISARM_MS;
    if (held.deadlineMs !== undefined) {
      this.#armedMs = bootMs();
      guard.setDeadline(held.deadlineMs);
      await record.save(held.lease);
    }
    await guard.start();
    // After a pause, the writers may have run past the deadline before the guard started.
    if (!lasts()) return held.limit;
    await leader.arm(held.lease, signal);
    logger.info("armed automatic failover", { volume: held.lease.volume });
    this.#problem = "";
    while (lasts()) await this.#changed.waitAtMost(clock, CHECK_MS, signal);
    return held.limit;
  }

  /** As `#arm`. An earlier daemon's lease may or may not be armed, so it is armed again, whenever a leader responds. */
  async #armShort(held: Held): Promise<string> {
    const { bootMs, clock, hasWriters, publish, record, signal, termOf } = this.#deps;
    const { guard, isFound, lease } = held;
    // The earlier daemon was disarming it, and may have unfenced the writers, so it must not be armed again.
    if (isFound && guard.isFixed) held.end ??= RESTARTED;
    else guard.follow(lease.id);
    if (!isFound) {
      this.#armedMs = bootMs();
      // The daemon may stall at any time, and the keeper requests a waiver only if it knows of the writers.
      publish();
      await record.save(lease);
    }
    await guard.start();
    using confirming = childSignal(signal);
    // It rejects only when it is stopped.
    this.#confirm(held, confirming.signal).catch(() => undefined);
    try {
      for (const watch = new TermWatch(bootMs()); held.end === undefined;) {
        const term = termOf(lease.id);
        if (term?.isReleased === true) return (held.end = REPLACED).reason;
        const cause = watch.whyEnds(term, {
          nowMs: bootMs(),
          hasWriters: volumesOf(lease).some(hasWriters),
        });
        if (cause !== undefined) return cause;
        await this.#changed.waitAtMost(clock, CHECK_MS, signal);
      }
      return "";
    } finally {
      confirming.abort();
    }
  }

  /** Has the leader arm a short lease, and ends one that the leader no longer has. */
  async #confirm({ lease }: Held, signal: AbortSignal): Promise<void> {
    const { bootMs, clock, leader, logger, termOf } = this.#deps;
    for (let [isArmed, waitMs] = [false, 0]; ; waitMs = isArmed ? CONFIRM_MS : ARM_RETRY_MS) {
      await clock.sleep(waitMs, signal);
      const term = termOf(lease.id);
      // Writers may have run past the deadline before the guard started, so only a later deadline covers their writes.
      if (term === undefined || (isArmed ? !term.isWaived : term.deadlineMs <= bootMs())) continue;
      try {
        await leader.arm(lease, signal);
        signal.throwIfAborted();
        if (!isArmed) logger.info("armed automatic failover", { volume: lease.volume });
        isArmed = true;
        this.#problem = "";
      } catch (error) {
        signal.throwIfAborted();
        if (hasReason(error, "lease-ended")) this.end(REPLACED);
        else if (!isArmed) this.#problem = errorText(error);
      }
    }
  }

  /** The first request removes the lease, so no automatic failover can follow the responses to the others. */
  async #replacedVolumes({ lease }: Held, end: LeaseEnd): Promise<readonly string[]> {
    const { leader, signal } = this.#deps;
    const ask = async (volume: string): Promise<readonly string[]> =>
      (await leader.disarm({ ...lease, ...end, volume }, signal)).replaced ? [volume] : [];
    return [await ask(lease.volume), ...(await Promise.all((lease.others ?? []).map(ask)))].flat();
  }

  async #disarm(held: Held, end: LeaseEnd): Promise<void> {
    const { clock, isWritable, record, signal } = this.#deps;
    const { guard } = held;
    // It asks again, because a cancelled failover makes the copy the current one again.
    for (let replaced; (replaced = await this.#replacedVolumes(held, end)).length > 0;) {
      held.isReplaced = true;
      this.#fixDeadline(held, 0);
      guard.kill();
      if (!replaced.some(isWritable)) break;
      await clock.sleep(REPLACED_CHECK_MS, signal);
    }
    held.deadlineMs = undefined;
    await guard.lift(signal);
    await record.remove();
  }
}
