// Renews a sign-in for as long as the provider confirms the account. Without that, the sign-in expires by itself.

import { withDeadline } from "../../../../proto/base/abort.ts";
import { AssertionError } from "../../../../proto/base/assert.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import type { Logger } from "../../../../proto/base/log.ts";

export const RECHECK_MS: number = 5 * 60_000;
/** A short lifetime must also survive a failed check. */
const CHECKS_PER_LIFETIME = 4;
const RENEW_MS = 30_000;

export interface Renewal {
  readonly user: string;
  readonly lifetimeMs: number;
  readonly renew: (signal: AbortSignal) => Promise<unknown>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Resolves with the reason once the provider or the cluster rejects the account, or with "" when the signal aborts. */
export async function keepRenewing(renewal: Renewal, parent: AbortSignal): Promise<string> {
  const { clock, lifetimeMs, logger, renew, user } = renewal;
  for (;;) {
    try {
      await clock.sleep(Math.min(RECHECK_MS, lifetimeMs / CHECKS_PER_LIFETIME), parent);
      await withDeadline({ clock, ms: RENEW_MS, what: "renewing the sign-in", parent }, renew);
    } catch (error) {
      if (parent.aborted) return "";
      if (error instanceof AssertionError) throw error;
      if (isSwarmError(error, "Unauthenticated", "PermissionDenied")) return error.message;
      logger.warn("failed to renew a sign-in", { user, error: errorText(error) });
    }
  }
}
