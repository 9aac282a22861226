// Polls, with a timeout, for a condition that has no event to wait on.

import assert from "node:assert/strict";
import { setImmediate, setTimeout } from "node:timers/promises";

/** The first polls are one event loop tick apart. Later ones sleep, which leaves the CPU to whatever is awaited. */
const QUICK_POLLS = 200;
const STEP_MS = 2;
/** The timeout counts polls instead of time, so it grows when the host is busy. */
const POLLS_MAX = 5_000;

/** Resolves when `condition` holds, or fails with `describe()` after about ten seconds. */
export async function spinUntil(condition: () => boolean, describe: () => string = () => ""): Promise<void> {
  for (let poll = 0; !condition(); poll += 1) {
    if (poll === POLLS_MAX) assert.fail(`not reached: ${String(condition)} ${describe()}`);
    await (poll < QUICK_POLLS ? setImmediate() : setTimeout(STEP_MS));
  }
}
