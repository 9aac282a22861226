// The home's side of one volume's lease: it arms a lease that has enough time left, and disarms it before it expires.
// Invariant: from before the request to arm until the leader has confirmed the disarming, the lease is on disk and the
// guard holds the writers to its deadline. Only one lease at a time is in that state.

import { abortable } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { retry } from "../../../proto/base/retry.ts";
import { ARM_MS, DISARM_MS, type Grant, REARM_MS, deadlineOf } from "../../../proto/model/volume/lease.ts";
import type { Guard, Lease, LeaseEnd, LeaseLeader, LeaseRecord, Renewal } from "./types.ts";

const CHECK_MS = 500;
const SILENT = "the standby did not respond in time";
const BEHIND = "replication is too slow for failover-max-loss";

export interface HolderDeps {
  readonly guard: Guard;
  readonly record: LeaseRecord;
  readonly leader: LeaseLeader;
  /** Why the guard could not stop all writers now. */
  readonly obstacle: () => string | undefined;
  /** Whether a container writes to the copy, or could still mount it. */
  readonly isWritable: () => boolean;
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
  /** Undefined if grants must not change the guard's deadline. */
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
  #held: Held | undefined;
  #disarmed: Promise<void> = Promise.resolve();
  #armedMs = -Infinity;
  #problem = "";

  /** `found` is the lease that an earlier daemon left on disk. */
  constructor(deps: HolderDeps, found?: Lease) {
    this.#deps = deps;
    const end = { reason: "the home's daemon has restarted", planned: false };
    if (found !== undefined) this.#hold({ lease: found, deadlineMs: undefined, limit: "", end });
  }

  /** The lease that the leader may have as armed. */
  get lease(): Lease | undefined {
    return this.#held?.lease;
  }

  /** Whether the leader has said that another copy took over. */
  get isReplaced(): boolean {
    return this.#held?.isReplaced === true;
  }

  /** Whether an automatic failover could lose what was written before that time. */
  mayLose(bootMs: number): boolean {
    return this.#held !== undefined && (this.#held.snapshotMs ?? 0) < bootMs;
  }

  renewal(): Renewal {
    return { clockId: this.#deps.clockId, sentMs: this.#deps.bootMs(), problem: this.#problem };
  }

  take(lease: Lease, grant: Grant): void {
    const { bootMs, clockId, guard, obstacle } = this.#deps;
    if (grant.clockId !== clockId || Math.max(grant.sentMs, grant.snapshotMs) > bootMs()) return;
    const deadlineMs = deadlineOf(grant, lease.maxLossMs);
    const limit = deadlineMs < deadlineOf(grant, Infinity) ? BEHIND : SILENT;
    const held = this.#held;
    if (held === undefined) {
      const problem = obstacle() ?? (deadlineMs - bootMs() < ARM_MS ? limit : undefined);
      if (problem !== undefined) this.#problem = problem;
      else if (bootMs() - this.#armedMs >= REARM_MS) this.#hold({ lease, deadlineMs, limit });
    } else if (held.lease.id !== lease.id) this.#end({ reason: "the leader has replaced the lease", planned: true });
    else if (held.deadlineMs !== undefined && deadlineMs >= held.deadlineMs) {
      guard.setDeadline(deadlineMs);
      Object.assign(held, { deadlineMs, limit, snapshotMs: grant.snapshotMs });
    }
  }

  /** Resolves once the guard is gone. After an abort, the disarming continues. */
  disarm(end: LeaseEnd, signal: AbortSignal): Promise<void> {
    this.#end(end);
    return abortable(this.#disarmed, signal);
  }

  /** Lets the writers run until the leader responds. Only an operator can know that the standby has not taken over. */
  unfence(): void {
    if (this.#held === undefined) return;
    this.#end({ reason: "an operator has unfenced the volume", planned: false });
    this.#fixDeadline(this.#held, Number.MAX_SAFE_INTEGER);
  }

  #end(end: LeaseEnd): void {
    if (this.#held !== undefined) this.#held.end ??= end;
    this.#changed.raise();
  }

  #fixDeadline(held: Held, ms: number): void {
    held.deadlineMs = undefined;
    this.#deps.guard.setDeadline(ms);
  }

  #hold(held: Held): void {
    const { clock, logger, signal } = this.#deps;
    const { volume } = held.lease;
    const onRetry = (error: unknown, attempt: number): void => {
      if (attempt === 1) logger.warn("failed to disarm a lease; retrying", { volume, error: errorText(error) });
    };
    const run = async (): Promise<void> => {
      const cause = await this.#arm(held).catch(errorText);
      const { planned, reason } = (held.end ??= { reason: cause, planned: false });
      logger[planned ? "info" : "warn"]("disarming automatic failover", { volume, reason });
      this.#problem = reason;
      await retry({ clock, signal, delay: CHECK_MS, onRetry }, () => this.#disarm(held, { planned, reason }));
      this.#held = undefined;
    };
    this.#held = held;
    this.#disarmed = run().catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
  }

  /** Resolves when the lease must be disarmed, with the cause unless it has an `end`. */
  async #arm(held: Held): Promise<string> {
    const { bootMs, clock, guard, leader, logger, record, signal } = this.#deps;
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

  async #disarm(held: Held, end: LeaseEnd): Promise<void> {
    const { clock, guard, isWritable, leader, record, signal } = this.#deps;
    // It asks again, because a cancelled failover makes the copy the current one again.
    while ((await leader.disarm({ ...held.lease, ...end }, signal)).replaced) {
      held.isReplaced = true;
      this.#fixDeadline(held, 0);
      guard.kill();
      if (!isWritable()) break;
      await clock.sleep(CHECK_MS, signal);
    }
    held.deadlineMs = undefined;
    await guard.lift(signal);
    await record.remove();
  }
}
