// The value of a filter `until`: a time, or how long ago it was.

import { isSwarmError, SwarmError } from "../base/errors.ts";
import { parseMoment } from "../base/moment.ts";

/** "24h", "2026-01-31T08:00:00Z" or Unix seconds, as Unix time in ms. Throws InvalidArgument. */
export function untilMs(text: string, nowMs: number): number {
  try {
    return parseMoment(text, { name: "until", nowMs });
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw new SwarmError(
      "InvalidArgument",
      `invalid filter 'until=${text}': it is a time such as 2026-01-31T08:00:00Z, or a duration such as 24h`,
      { cause: error },
    );
  }
}
