// Shares one connection among the successive pipes of a job, because a handshake costs more than an idle round of
// replication.

import type { Clock } from "../../../proto/base/clock.ts";
import type { PeerLink } from "./pipe.ts";

/** A new connection picks up a renewed certificate, or a better route. */
const AGE_MS_MAX = 60_000;

export class ReusedLink {
  readonly #clock: Clock;
  #current: { readonly link: PeerLink; readonly addr: string; readonly untilMs: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The previous pipe must be done. Closing the result does nothing. */
  open(addr: string, dial: () => PeerLink): PeerLink {
    const nowMs = this.#clock.monotonicMs();
    if (this.#current?.addr !== addr || nowMs >= this.#current.untilMs) this.close();
    this.#current ??= { link: dial(), addr, untilMs: nowMs + AGE_MS_MAX };
    return { client: this.#current.link.client, close: () => undefined };
  }

  close(): void {
    this.#current?.link.close();
    this.#current = undefined;
  }
}
