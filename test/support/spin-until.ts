// Polls on every event loop tick, with a timeout, for a condition that has no event to wait on.

import assert from "node:assert/strict";

const BOUND_MS = 10_000;

/** Resolves when `condition` holds, or fails with `describe()` after ten seconds. */
export async function spinUntil(condition: () => boolean, describe: () => string = () => ""): Promise<void> {
  const endMs = performance.now() + BOUND_MS;
  while (!condition()) {
    assert.ok(performance.now() < endMs, `not reached: ${String(condition)} ${describe()}`);
    await new Promise((resolve) => setImmediate(resolve));
  }
}
