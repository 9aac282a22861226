// Retries a read-modify-write when another user or the cluster wrote the object in between.

import { isSwarmError } from "../../proto/base/errors.ts";

const ATTEMPTS_MAX = 5;

/** `change` reads and writes the object. Throws OutOfSequence if every attempt conflicts. */
export async function retryOnConflict<T>(change: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await change();
    } catch (error) {
      if (attempt >= ATTEMPTS_MAX || !isSwarmError(error, "OutOfSequence")) throw error;
    }
  }
}
