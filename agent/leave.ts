// Notifies the leader that this node is leaving, so that its tasks are replaced without delay. If that fails, missed
// heartbeats mark it down.

import { withDeadline } from "../proto/base/abort.ts";
import { AssertionError } from "../proto/base/assert.ts";
import type { Clock } from "../proto/base/clock.ts";
import { errorText } from "../proto/base/errors.ts";
import type { Logger } from "../proto/base/log.ts";
import type { WarningText } from "../proto/base/warning.ts";
import type { DispatcherService } from "../proto/gen/dispatcher.ts";
import type { Client } from "../proto/rpc/methods.ts";

const REPLY_TIMEOUT_MS = 2_000;
const TOTAL_TIMEOUT_MS = 5_000;

/**
 * Tries the managers (host:port) in turn until one records the leave, and returns its warnings. Rejects only with the
 * signal's reason.
 */
export async function notifyLeave(
  options: {
    readonly dial: (address: string) => { readonly client: Client<typeof DispatcherService>; close(): void };
    readonly managers: readonly string[];
    readonly clock: Clock;
    readonly logger: Logger;
  },
  signal: AbortSignal,
): Promise<readonly WarningText[]> {
  const { clock, dial, logger, managers } = options;
  const untilMs = clock.monotonicMs() + TOTAL_TIMEOUT_MS;
  for (const address of managers) {
    const ms = Math.min(REPLY_TIMEOUT_MS, untilMs - clock.monotonicMs());
    if (ms <= 0) break;
    let link: ReturnType<typeof dial> | undefined;
    try {
      link = dial(address);
      const { client } = link;
      const bound = { clock, ms, what: `notifying ${address} that this node is leaving`, parent: signal };
      const { warnings } = await withDeadline(bound, (until) => client.leave({}, { signal: until }));
      return warnings;
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof AssertionError) throw error;
      logger.info("failed to notify a manager that this node is leaving", {
        manager: address,
        error: errorText(error),
      });
    } finally {
      link?.close();
    }
  }
  logger.warn("no manager was notified that this node is leaving; it will be marked down after missed heartbeats");
  return [];
}
