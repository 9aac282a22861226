// Keeps the kernel in step with the network table: compares them periodically, and at once when our rules are deleted.

import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { DefaultBridge } from "./bridge/default-bridge.ts";
import { repairPeriodically } from "./repair-timer.ts";
import { watchRules } from "./rules-watch.ts";

/** Calls `repair` until the returned function is called. */
export function startRepairs(
  { bridge, clock, logger }: { readonly bridge: DefaultBridge; readonly clock: Clock; readonly logger: Logger },
  repair: (signal: AbortSignal) => Promise<void>,
): () => void {
  const stopping = new AbortController();
  const stopTimer = repairPeriodically({ clock, logger }, repair);
  const stopWatch = watchRules({
    worker: bridge.worker,
    clock,
    repair: async () => {
      await bridge.repair();
      await repair(stopping.signal);
    },
  });
  return () => {
    stopTimer();
    stopWatch();
    stopping.abort(new SwarmError("Cancelled", "node networking is stopping"));
  };
}
