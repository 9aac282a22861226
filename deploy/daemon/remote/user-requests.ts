// Limits each user's requests and RPCs on one manager, so that no user can starve the others or the local socket.

import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { REQUESTS_PER_USER_MAX } from "../http/server/peer.ts";
import { Pacer } from "./pacer.ts";

const RATE = { perSecond: 100, burst: 500 } as const;

export class UserRequests {
  readonly #pacer: Pacer;
  readonly #active = new Map<string, number>();

  constructor(clock: Clock) {
    this.#pacer = new Pacer(clock, RATE);
  }

  /** Waits for the user's turn, and counts the request until the signal aborts. Throws ResourceExhausted. */
  async admit(name: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if ((this.#active.get(name) ?? 0) >= REQUESTS_PER_USER_MAX)
      throw tooMany(`user ${name} has ${REQUESTS_PER_USER_MAX} requests in progress on this manager`);
    this.#count(name, 1);
    signal.addEventListener("abort", () => this.#count(name, -1), { once: true });
    if (!(await this.#pacer.turn(name, signal)))
      throw tooMany(`user ${name} sends more than ${RATE.perSecond} requests per second`);
  }

  #count(name: string, change: number): void {
    const count = (this.#active.get(name) ?? 0) + change;
    if (count === 0) this.#active.delete(name);
    else this.#active.set(name, count);
  }
}

function tooMany(what: string): SwarmError {
  return new SwarmError("ResourceExhausted", `${what}; try again later`);
}
