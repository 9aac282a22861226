// Runs the periodic comparison of the kernel with the network table.

import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, errorText } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";

/** The pause between comparisons. */
export const REPAIR_MS = 10_000;

/** Calls `repair` until the returned function is called. Failures are logged. */
export function repairPeriodically(
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  repair: (signal: AbortSignal) => Promise<void>,
): () => void {
  const ended = new AbortController();
  const later = (): (() => void) =>
    clock.after(REPAIR_MS, () => {
      repair(ended.signal)
        .catch((error: unknown) => {
          if (!ended.signal.aborted) logger.warn("failed to check cluster networks", { error: errorText(error) });
        })
        .finally(() => {
          if (!ended.signal.aborted) cancel = later();
        });
    });
  let cancel = later();
  return () => {
    cancel();
    ended.abort(new SwarmError("Cancelled", "node networking is stopping"));
  };
}
