// A real-time clock whose sleeps take one event loop tick, for loops that also wait for real file I/O.

import { setImmediate } from "node:timers/promises";
import { type Clock, systemClock } from "../../../proto/base/clock.ts";

export const fastClock: Clock = {
  ...systemClock,
  sleep: async (_ms, signal) => {
    await setImmediate();
    signal.throwIfAborted();
  },
};
