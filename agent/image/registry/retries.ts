// The only place where registry requests are retried. Transient failures are retried with backoff, honoring
// Retry-After.

import { Backoff } from "../../../proto/base/backoff.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { RegistryError } from "./registry-error.ts";

const TRIES = 5;
const FIRST_MS = 500;
const PAUSE_MS_MAX = 10_000;
/** A request fails instead of waiting for a longer Retry-After. */
const RETRY_AFTER_MS_MAX = 60_000;

export interface RetryOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly signal: AbortSignal;
  /** Defaults to TRIES. */
  readonly tries?: number;
}

export async function withRetries<T>(trying: RetryOptions, action: () => Promise<T>): Promise<T> {
  const { clock, random, signal, tries = TRIES } = trying;
  const backoff = new Backoff({ firstMs: FIRST_MS, maxMs: PAUSE_MS_MAX, random });
  for (;;) {
    try {
      return await action();
    } catch (error) {
      if (!(error instanceof RegistryError) || !error.isTransient || backoff.tries + 1 >= tries) throw error;
      const { retryAfterMs = 0 } = error;
      if (retryAfterMs > RETRY_AFTER_MS_MAX) throw error;
      const pauseMs = Math.max(backoff.nextMs(), retryAfterMs);
      await clock.sleep(pauseMs, signal).catch((reason: unknown) => {
        // If the caller's deadline expires, report the registry's error instead.
        throw isSwarmError(reason, "DeadlineExceeded") ? error : reason;
      });
    }
  }
}
