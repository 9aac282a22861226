// Reads warnings from a call that an older daemon or leader may not support.

import { isSwarmError } from "../base/errors.ts";

export async function optionalWarnings(
  call: Promise<{ readonly warnings: readonly string[] }>,
): Promise<readonly string[]> {
  try {
    return (await call).warnings;
  } catch (error) {
    if (isSwarmError(error, "FailedPrecondition")) return [];
    throw error;
  }
}
