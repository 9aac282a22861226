// Retries stack requests across an election or a daemon restart. They carry a request ID, so retrying is safe.

import { setTimeout as sleep } from "node:timers/promises";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { isFromDaemon } from "../../client/errors.ts";
import type { Context } from "../context.ts";

const RETRY_TIMEOUT_MS = 60_000;
const RETRY_DELAY_MS = 250;

/**
 * `call` invokes `onResponse` on each response, which resets the timeout. There is no retry if the daemon was never reached.
 */
export async function withRetries<T>(context: Context, call: (onResponse: () => void) => Promise<T>): Promise<T> {
  const contact: { wasMade: boolean; lostAt?: number | undefined } = { wasMade: false };
  for (;;) {
    try {
      return await call(() => Object.assign(contact, { wasMade: true, lostAt: undefined }));
    } catch (error) {
      if (!isSwarmError(error, "Unavailable", "Internal")) throw error;
      contact.wasMade ||= isFromDaemon(error);
      contact.lostAt ??= context.now();
      if (!contact.wasMade || context.now() - contact.lostAt >= RETRY_TIMEOUT_MS) throw error;
      await sleep(RETRY_DELAY_MS);
      context.signal.throwIfAborted();
    }
  }
}
