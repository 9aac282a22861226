// Watches a service and its tasks, and reconnects after a leader change or a daemon restart.

import { setTimeout as sleep } from "node:timers/promises";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import type { WatchMessage } from "../../../../proto/gen/control.ts";
import type { Context } from "../../context.ts";

/** Long enough for an election or a daemon restart. */
const RECONNECT_TIMEOUT_MS = 30_000;
const RETRY_DELAY_MS = 250;

export interface WatchUpdate {
  readonly message: WatchMessage;
  /** This message starts a new snapshot, so earlier state must be discarded. */
  readonly isSnapshot: boolean;
}

/** Throws NotFound if the service was removed while the watch was disconnected. */
export async function* reconnectingWatch(
  context: Pick<Context, "control" | "signal" | "now">,
  serviceId: string,
): AsyncGenerator<WatchUpdate> {
  const { signal } = context;
  const control = await context.control();
  let lostAt: number | undefined;
  for (;;) {
    try {
      if (lostAt !== undefined) await control.getService({ ref: serviceId }, { signal });
      const request = { kinds: ["service", "task"], serviceId, includePresent: true };
      let isSnapshot = true;
      for await (const message of control.watch(request, { signal })) {
        lostAt = undefined;
        yield { message, isSnapshot };
        isSnapshot = false;
      }
      return;
    } catch (error) {
      lostAt ??= context.now();
      if (!isSwarmError(error, "Unavailable") || context.now() - lostAt >= RECONNECT_TIMEOUT_MS) throw error;
      await sleep(RETRY_DELAY_MS, undefined, { signal });
    }
  }
}
