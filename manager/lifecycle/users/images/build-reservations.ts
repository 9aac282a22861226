// Counts each deployer's running builds over all managers, in the leader's memory.

import type { Clock } from "../../../../proto/base/clock.ts";
import { type BuildSlotRequest, BuildSlotRequest_State as State } from "../../../../proto/gen/blobs.ts";

/** Managers renew every second. */
const RESERVATION_MS = 10_000;

export class BuildReservations {
  readonly #clock: Clock;
  readonly #startMs: number;
  /** By build ID. */
  readonly #reservations = new Map<string, { readonly userId: string; readonly endMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startMs = clock.monotonicMs();
  }

  /** Returns whether the build has a slot. */
  update({ buildId, limit, state, userId }: BuildSlotRequest): boolean {
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { endMs }] of this.#reservations)
      if (id === buildId || endMs <= nowMs) this.#reservations.delete(id);
    // A new leader knows no running builds until their managers renew the reservations, so for RESERVATION_MS it gives no
    // slot to a build that is already waiting.
    if (state === State.ENDED || (state === State.WAITING && nowMs < this.#startMs + RESERVATION_MS)) return false;
    const others = [...this.#reservations.values()].filter((each) => each.userId === userId);
    if (state !== State.RUNNING && others.length >= limit) return false;
    this.#reservations.set(buildId, { userId, endMs: nowMs + RESERVATION_MS });
    return true;
  }
}
