// Shared engine errors with Docker's wording, and logging for background failures.

import { AssertionError } from "../../proto/base/assert.ts";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { because } from "../../proto/base/reason.ts";

export function noSuchContainer(ref: string): SwarmError {
  return new SwarmError("NotFound", `No such container: ${ref}`, { reason: because("no-such-container") });
}

/** Returns 127 if the executable was not found, 126 if it could not be run, and undefined for any other failure. */
export function execFailureCode(error: unknown): number | undefined {
  const code = isSwarmError(error) ? Number(error.details["exitCode"]) : 0;
  return code === 126 || code === 127 ? code : undefined;
}

/** Returns a `catch` handler that logs the failure, unless `signal` has aborted. */
export function logFailure(
  { logger, signal }: { readonly logger: Logger; readonly signal: AbortSignal },
  { id, what }: { readonly id: string; readonly what: string },
): (error: unknown) => undefined {
  return (error) => {
    if (error instanceof AssertionError) throw error;
    if (!signal.aborted) logger.error(`failed to ${what}`, { container: id, error: errorText(error) });
  };
}
