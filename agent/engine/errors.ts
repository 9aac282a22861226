// Refusals that several calls share, in Docker's words, and what becomes of a failure that nobody waits for.

import { AssertionError } from "../../proto/base/assert.ts";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";

export function conflict(sentence: string): SwarmError {
  return new SwarmError("FailedPrecondition", sentence);
}

export function noSuchContainer(ref: string): SwarmError {
  return new SwarmError("NotFound", `No such container: ${ref}`);
}

/** 127 for a program that is not there, 126 for one that cannot be run; undefined for any other failure. */
export function programFault(error: unknown): number | undefined {
  const code = isSwarmError(error) ? Number(error.details["exitCode"]) : 0;
  return code === 126 || code === 127 ? code : undefined;
}

/** For a `catch`: the failure goes to the log, unless it is only that `signal` has aborted. */
export function logged(
  { logger, signal }: { readonly logger: Logger; readonly signal: AbortSignal },
  { id, what }: { readonly id: string; readonly what: string },
): (error: unknown) => undefined {
  return (error) => {
    if (error instanceof AssertionError) throw error;
    if (!signal.aborted) logger.error(`cannot ${what}`, { container: id, error: errorText(error) });
  };
}
