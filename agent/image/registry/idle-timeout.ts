// An idle timeout for a connection. It limits how long little or no data arrives, not how long a transfer takes.

import type { Clock } from "../../../proto/base/clock.ts";
import { RegistryError } from "./registry-error.ts";

/** The minimum data rate. Without it, a server that sends one byte a minute could stall a transfer forever. */
const TRICKLE_MS = 300_000;
const TRICKLE_BYTES = 16_384;

export class IdleTimeout {
  readonly #clock: Clock;
  readonly #onSilent: (fault: RegistryError) => void;
  #cancel: (() => void) | undefined;
  #fault: RegistryError | undefined;
  #sinceMs = 0;
  #waitedMs = 0;
  #receivedBytes = 0;

  constructor(clock: Clock, onSilent: (fault: RegistryError) => void) {
    this.#clock = clock;
    this.#onSilent = onSilent;
  }

  /** The timeout error, if the timer has expired. */
  get fault(): RegistryError | undefined {
    return this.#fault;
  }

  /** Restarts the timer with a timeout of `ms`. `what` begins the error message. */
  expect(ms: number, what: string, isTransient = true): void {
    this.#cancel?.();
    this.#sinceMs = this.#clock.monotonicMs();
    this.#cancel = this.#clock.after(ms, () => {
      this.#cancel = undefined;
      const message = `${what} within ${ms / 1000} s`;
      this.#fault = new RegistryError(message, { status: 0, code: "ETIMEDOUT", isTransient });
      this.#onSilent(this.#fault);
    });
  }

  /** Records received data and stops the timer. Throws RegistryError if the data rate is too low. */
  received(bytes: number): void {
    this.end();
    this.#waitedMs += this.#clock.monotonicMs() - this.#sinceMs;
    this.#receivedBytes += bytes;
    if (this.#waitedMs < TRICKLE_MS) return;
    if (this.#receivedBytes < TRICKLE_BYTES) {
      const message = `received only ${this.#receivedBytes} bytes in ${TRICKLE_MS / 1000} s`;
      throw new RegistryError(message, { status: 0, code: "ETIMEDOUT", isTransient: true });
    }
    this.#waitedMs = 0;
    this.#receivedBytes = 0;
  }

  end(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }
}
