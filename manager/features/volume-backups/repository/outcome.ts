// Turns the failure of work on a repository into a value that can be stored.

import { AssertionError } from "../../../../proto/base/assert.ts";
import { SwarmError, errorText, isSwarmError } from "../../../../proto/base/errors.ts";

/** It still throws once the signal has aborted. */
export async function outcomeOf<T>(work: Promise<T>, signal: AbortSignal): Promise<T | SwarmError> {
  try {
    return await work;
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof AssertionError) throw error;
    // Any other error becomes a value too. If one such as a full disk stopped this manager, each next leader would
    // repeat the work and could stop as well.
    return isSwarmError(error) ? error : new SwarmError("Internal", errorText(error), { cause: error });
  }
}
