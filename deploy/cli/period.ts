// Converts the --since and --until flags to the timestamps that the client takes.

import { parseTimestamp } from "../../proto/base/timestamp.ts";

export interface Period {
  readonly since?: string;
  readonly until?: string;
}

/** In seconds since 1970. */
export function periodQuery(period: Period, nowMs: number): Readonly<Record<keyof Period, string | undefined>> {
  const seconds = (name: keyof Period): string | undefined => {
    const text = period[name] ?? "";
    return text === "" ? undefined : (parseTimestamp(text, { name, nowMs }) / 1_000).toFixed(3);
  };
  return { since: seconds("since"), until: seconds("until") };
}
