// Real time in which every sleep is one turn of the event loop, for loops that also wait for real files.

import { setImmediate } from "node:timers/promises";
import { type Clock, systemClock } from "../../proto/base/clock.ts";

export const hastyClock: Clock = {
  ...systemClock,
  sleep: async (_ms, signal) => {
    await setImmediate();
    signal.throwIfAborted();
  },
};
