// The timeout for cluster tests, and polling for state that no watch stream reports. The timeout only stops hung tests
// and allows for a slow, busy host. Tests of speed measure time themselves.

import { systemClock } from "../../../proto/base/clock.ts";

export const BOUND_MS = 120_000;
const STEP_MS = 20;

export function bound(): AbortSignal {
  return AbortSignal.timeout(BOUND_MS);
}

/** Polls until the result is not undefined. Fails with `describe()` on timeout. */
export async function eventually<T>(
  ask: () => Promise<T | undefined> | T | undefined,
  describe: () => string = () => String(ask),
  { boundMs = BOUND_MS, stepMs = STEP_MS }: { readonly boundMs?: number; readonly stepMs?: number } = {},
): Promise<T> {
  const endMs = systemClock.monotonicMs() + boundMs;
  for (;;) {
    const answer = await ask();
    if (answer !== undefined) return answer;
    if (systemClock.monotonicMs() > endMs) throw new Error(`not reached in ${boundMs / 1000} s: ${describe()}`);
    await systemClock.sleep(stepMs, bound());
  }
}
