// Converts an error for the page.

import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Failure } from "../api/protocol.ts";

export function failureOf(error: unknown): Failure {
  return { code: isSwarmError(error) ? error.code : "Internal", message: errorText(error) };
}
