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
    // A full disk on this manager must not stop it, and then every next leader.
    return isSwarmError(error) ? error : new SwarmError("Internal", errorText(error), { cause: error });
  }
}
