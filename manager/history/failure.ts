// No failure of the history's disk or peers ends a manager; a failed assertion does.

import { AssertionError } from "../../proto/base/assert.ts";
import { errorText } from "../../proto/base/errors.ts";

/** For the log line of who goes on. */
export function failureText(error: unknown): string {
  if (error instanceof AssertionError) throw error;
  return errorText(error);
}
