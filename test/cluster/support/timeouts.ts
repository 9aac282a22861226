// The timeout for cluster tests, and polling for state that no watch stream reports. The timeout only stops hung tests
// and allows for a slow, busy host. Tests of speed measure time themselves.

import { systemClock } from "../../../proto/base/clock.ts";

export const BOUND_MS = 120_000;
const STEP_MS_MIN = 20;
const STEP_MS_MAX = 750;

export function bound(): AbortSignal {
  return AbortSignal.timeout(BOUND_MS);
}

/** A long wait polls less often if polling is expensive, so that starting the CLI does not occupy a CPU. */
function pauseAfter(pollMs: number, waitedMs: number): number {
  return Math.max(STEP_MS_MIN, Math.min(8 * pollMs, waitedMs / 3, STEP_MS_MAX));
}

/** Polls until the result is not undefined. Fails with `describe()` on timeout. */
export async function eventually<T>(
  ask: () => Promise<T | undefined> | T | undefined,
  describe: () => string = () => String(ask),
  { boundMs = BOUND_MS, stepMs }: { readonly boundMs?: number; readonly stepMs?: number } = {},
): Promise<T> {
  const startMs = systemClock.monotonicMs();
  for (;;) {
    const askedMs = systemClock.monotonicMs();
    const answer = await ask();
    if (answer !== undefined) return answer;
    const waitedMs = systemClock.monotonicMs() - startMs;
    if (waitedMs > boundMs) throw new Error(`not reached in ${boundMs / 1000} s: ${describe()}`);
    await systemClock.sleep(stepMs ?? pauseAfter(systemClock.monotonicMs() - askedMs, waitedMs), bound());
  }
}
