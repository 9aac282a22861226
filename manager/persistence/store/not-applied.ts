// Errors that guarantee that nothing was changed, so the call can be retried on any manager.

import { SwarmError, type SwarmErrorOptions, isSwarmError } from "../../../proto/base/errors.ts";

const MARK = "taken";

/** Builds an Unavailable error that is marked as safe to retry. */
export function notAppliedError(message: string, options?: SwarmErrorOptions): SwarmError {
  return new SwarmError("Unavailable", message, { ...options, details: { [MARK]: "no" } });
}

/** Whether the failed call changed nothing. Between managers, NotLeader has this meaning. */
export function isNotApplied(error: unknown): error is SwarmError {
  return isSwarmError(error, "NotLeader") || (isSwarmError(error) && error.details[MARK] === "no");
}
