// The daemon's retry loop.

import { AssertionError } from "./assert.ts";
import type { Backoff } from "./backoff.ts";
import type { Clock } from "./clock.ts";

export interface RetryPolicy {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** In milliseconds, or a backoff, which a success resets. */
  readonly delay: number | Backoff;
  /** Includes the first attempt. Default: no limit. */
  readonly attemptsMax?: number;
  /** Default: every error except a failed assertion. */
  readonly retryIf?: (error: unknown) => boolean;
  /** Retries failed assertions too, for work that would fail again after a restart and keep the daemon down. */
  readonly retriesAssertions?: boolean;
  /** Called before each delay. The first attempt is number 1. */
  readonly onRetry?: (error: unknown, attempt: number) => void;
}

/** Runs `action` until it succeeds. Rejects with its last error, or with the signal's reason after an abort. */
export async function retry<T>(policy: RetryPolicy, action: () => Promise<T>): Promise<T> {
  const { attemptsMax = Infinity, clock, delay, onRetry, retryIf, signal } = policy;
  for (let attempt = 1; ; attempt++) {
    try {
      const result = await action();
      if (typeof delay !== "number") delay.reset();
      return result;
    } catch (error) {
      if (error instanceof AssertionError && policy.retriesAssertions !== true) throw error;
      signal.throwIfAborted();
      if (attempt >= attemptsMax || retryIf?.(error) === false) throw error;
      onRetry?.(error, attempt);
    }
    await clock.sleep(typeof delay === "number" ? delay : delay.nextMs(), signal);
  }
}
