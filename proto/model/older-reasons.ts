// Derives reasons from the messages of releases up to 0.3.0, which neither send nor store any. No other file may match
// tsswarm's own text. The patterns are copies of released wording, so they do not follow today's messages.

import type { ErrorCode } from "../base/errors.ts";
import { type Reason, because } from "../base/reason.ts";

const ERRORS: readonly (readonly [ErrorCode, RegExp, Reason])[] = [
  ["FailedPrecondition", /does not know this call/, because("unimplemented")],
];

/** For the transports, when an error arrives from a peer that sends no reasons. */
export function olderErrorReason(code: ErrorCode, message: string): Reason | undefined {
  return ERRORS.find(([known, pattern]) => known === code && pattern.test(message))?.[2];
}
