// Keeps a lease's status from flapping. Slow transfers catch up once per round, and each change of the status is a write
// to the cluster's state.

const HOLD_MS = 30_000;

/** The returned function passes a condition on, but holds it for HOLD_MS if it has come back within that time. */
export function steadied(nowMs: () => number): (isSet: boolean) => boolean {
  let [wasSet, setMs, holdMs] = [false, -Infinity, 0];
  return (isSet) => {
    if (isSet && !wasSet) holdMs = nowMs() - setMs < HOLD_MS ? HOLD_MS : 0;
    if (isSet) setMs = nowMs();
    wasSet = isSet;
    return isSet || nowMs() < setMs + holdMs;
  };
}
