// Error handling for history: disk and peer errors never stop a manager, but failed assertions do.

import { AssertionError } from "../../../proto/base/assert.ts";
import { errorText } from "../../../proto/base/errors.ts";

/** Returns the text to log for an error. Rethrows a failed assertion. */
export function failureText(error: unknown): string {
  if (error instanceof AssertionError) throw error;
  return errorText(error);
}
