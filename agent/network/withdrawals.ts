// Asks the leader to stop traffic to a task before the task stops. Routers keep sending requests while there is no
// leader, so the withdrawal of a routed task waits for one, and continues with the next leader.

import { abortable } from "../../proto/base/abort.ts";
import { AssertionError } from "../../proto/base/assert.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, isSwarmError } from "../../proto/base/errors.ts";
import { Notifier } from "../../proto/base/notifier.ts";

/** `routed` is set for a routed task, with the time for which earlier calls have waited. */
export type WithdrawTask = (
  taskId: string,
  signal: AbortSignal,
  routed?: { readonly waitedMs: number },
) => Promise<void>;

/** How long after losing the leader a routed task's stop waits for one. It is enough for an election. */
const LEADER_MS_MAX = 15_000;

export class Withdrawals {
  readonly #clock: Clock;
  #uplink: WithdrawTask | undefined;
  #lostAtMs: number;
  /** IDs of the tasks whose drain has ended or timed out, so that a later call does not wait again. */
  readonly #drained = new Set<string>();
  readonly #waiting = new Set<Notifier>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#lostAtMs = clock.monotonicMs();
  }

  /** `uplink` is undefined while no manager is connected. */
  connect(uplink: WithdrawTask | undefined): void {
    this.#uplink = uplink;
    if (uplink === undefined) this.#lostAtMs = this.#clock.monotonicMs();
    for (const notice of this.#waiting) notice.raise();
  }

  /** Does nothing while no manager is connected. */
  async withdraw(taskId: string, signal: AbortSignal): Promise<void> {
    if (this.#uplink !== undefined) await abortable(this.#uplink(taskId, signal), signal);
  }

  /** For a routed task. Throws if there is no leader for too long. */
  async drain(taskId: string, signal: AbortSignal): Promise<void> {
    if (this.#drained.has(taskId)) return;
    try {
      await abortable(this.#untilDrained(taskId, signal), signal);
    } finally {
      if (!signal.aborted || isSwarmError(signal.reason, "DeadlineExceeded")) this.#drained.add(taskId);
    }
  }

  /** Call this when the task's container is gone. */
  forget(taskId: string): void {
    this.#drained.delete(taskId);
  }

  async #untilDrained(taskId: string, signal: AbortSignal): Promise<void> {
    const clock = this.#clock;
    const startedMs = clock.monotonicMs();
    const notice = new Notifier();
    let failed: { readonly uplink: WithdrawTask; readonly error: unknown; readonly atMs: number } | undefined;
    this.#waiting.add(notice);
    try {
      for (;;) {
        const uplink = this.#uplink;
        if (uplink !== undefined && uplink !== failed?.uplink) {
          try {
            await uplink(taskId, signal, { waitedMs: Math.floor(clock.monotonicMs() - startedMs) });
            return;
          } catch (error) {
            if (signal.aborted || error instanceof AssertionError) throw error;
            failed = { uplink, error, atMs: clock.monotonicMs() };
            continue;
          }
        }
        const leftMs = (failed?.atMs ?? this.#lostAtMs) + LEADER_MS_MAX - clock.monotonicMs();
        if (leftMs <= 0)
          throw new SwarmError("Unavailable", "no leader confirmed the withdrawal", { cause: failed?.error });
        await notice.waitAtMost(clock, Math.ceil(leftMs), signal);
      }
    } finally {
      this.#waiting.delete(notice);
    }
  }
}
