// Errors that guarantee that nothing was changed, so the call can be retried on any manager.

import { SwarmError, isSwarmError } from "../../proto/base/errors.ts";

const MARK = "taken";

/** Builds an Unavailable error that is marked as safe to retry. */
export function notAppliedError(message: string, cause?: unknown): SwarmError {
  return new SwarmError("Unavailable", message, { details: { [MARK]: "no" }, ...(cause !== undefined && { cause }) });
}

/** Whether the failed call changed nothing. Between managers, NotLeader has this meaning. */
export function isNotApplied(error: unknown): error is SwarmError {
  return isSwarmError(error, "NotLeader") || (isSwarmError(error) && error.details[MARK] === "no");
}
