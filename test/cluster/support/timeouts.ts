// How long anything in a test of a cluster may take, and waiting for what no watch stream tells. The bound ends a test that hangs, on
// a slow and busy machine too; a test that says how fast something is measures that itself.

import { systemClock } from "../../../proto/base/clock.ts";

export const BOUND_MS = 120_000;
const STEP_MS = 20;

export function bound(): AbortSignal {
  return AbortSignal.timeout(BOUND_MS);
}

/** Asks again and again until the answer is not undefined. Fails with `describe()` when that takes too long. */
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
