// The standby's side of volumes' leases. It grants those that are not short, by returning the home's clock readings.
// Invariant: a replica is promoted only after all its grants have expired, and a grant needs a transfer that succeeded
// since its job started. So a promoted copy grants nothing, even if a deposed leader sends the job again.

import type { Clock } from "../../../proto/base/clock.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { LeasedVolume } from "../../../proto/gen/volume-jobs.ts";
import { EXPIRY_WAIT_MS, type Grant } from "../../../proto/model/volume/lease.ts";
import type { StandbyOrders } from "./keeper/standby-orders.ts";
import type { Renewal } from "./types.ts";

interface Granting {
  readonly epoch: number;
  latest?: Renewal;
  /** The latest renewal when the newest complete snapshot was requested. */
  snapshot?: Renewal | undefined;
}

export class LeaseGrantor {
  /** Set before the first short lease is granted, and at once if an earlier daemon granted one. */
  short: Pick<StandbyOrders, "beginTransfer" | "untilExpired"> | undefined;
  readonly #clock: Clock;
  /** An earlier daemon may have granted until then. */
  readonly #startedMs: number;
  /** These are by volume name. */
  readonly #granting = new Map<string, Granting>();
  readonly #grantedMs = new Map<string, number>();
  readonly #resting = new Map<string, Notifier>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedMs = clock.monotonicMs();
  }

  /** Returns the function that answers the renewals of one run of a lease job, until the signal aborts. */
  open(volumes: readonly LeasedVolume[], signal: AbortSignal): (renewal: Renewal) => Grant | undefined {
    const answers = volumes.map((each) => this.#open(each, signal));
    return (renewal) => {
      const grants = answers.map((answer) => answer(renewal));
      if (!grants.every((grant) => grant !== undefined)) return undefined;
      return grants.reduce((oldest, grant) => (grant.snapshotMs < oldest.snapshotMs ? grant : oldest));
    };
  }

  #open({ epoch, name: volume }: LeasedVolume, signal: AbortSignal): (renewal: Renewal) => Grant | undefined {
    const granting: Granting = { epoch };
    const isOpen = (): boolean => this.#granting.get(volume) === granting;
    this.#granting.set(volume, granting);
    signal.addEventListener("abort", () => isOpen() && this.#granting.delete(volume), { once: true });
    for (const [name, ms] of this.#grantedMs)
      if (ms + EXPIRY_WAIT_MS <= this.#clock.monotonicMs()) this.#grantedMs.delete(name);
    return (renewal) => {
      const { clockId, sentMs } = renewal;
      if (!isOpen()) return undefined;
      granting.latest = renewal;
      if (granting.snapshot?.clockId !== clockId) {
        this.wake(volume);
        return undefined;
      }
      this.#grantedMs.set(volume, this.#clock.monotonicMs());
      return { clockId, sentMs, snapshotMs: granting.snapshot.sentMs };
    };
  }

  /** Runs a transfer, after which the replica must have on disk all that the home wrote before the call. */
  async transfer(volume: string, epoch: number, pull: () => Promise<unknown>): Promise<void> {
    const granting = this.#granting.get(volume);
    const before = granting?.latest;
    const done = this.short?.beginTransfer(volume, epoch);
    await pull();
    done?.();
    if (granting?.epoch === epoch) granting.snapshot = before;
  }

  /** Waits between two transfers. It ends early if a new lease needs one. */
  async rest(volume: string, ms: number, signal: AbortSignal): Promise<void> {
    const due = new Notifier();
    this.#resting.set(volume, due);
    await due.waitAtMost(this.#clock, ms, signal).finally(() => this.#resting.delete(volume));
  }

  /** Ends a rest. */
  wake(volume: string): void {
    this.#resting.get(volume)?.raise();
  }

  /** The home holds one lease at a time. So once a short one has expired, those of an earlier daemon are void. */
  forgetEarlierDaemon(volume: string): void {
    if (!this.#grantedMs.has(volume)) this.#grantedMs.set(volume, -Infinity);
  }

  /** Stops granting, and resolves when the home can no longer write. */
  async untilExpired(volume: string, signal: AbortSignal): Promise<void> {
    for (;;) {
      this.#granting.delete(volume);
      await this.short?.untilExpired(volume, signal);
      this.#granting.delete(volume);
      const leftMs = (this.#grantedMs.get(volume) ?? this.#startedMs) + EXPIRY_WAIT_MS - this.#clock.monotonicMs();
      if (leftMs <= 0) return;
      await this.#clock.sleep(Math.ceil(leftMs), signal);
    }
  }
}
