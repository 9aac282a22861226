// What people type, as paths and queries of Docker's API have it.

import { SwarmError } from "../../../proto/base/errors.ts";
import { parseMoment } from "../../../proto/base/moment.ts";
import { valuesOf } from "../../../proto/model/filters.ts";
import { filtersOf } from "../options.ts";

/** Throws InvalidArgument for an empty name, which is what an unset variable of a script gives. */
export function containerPath(ref: string): `/containers/${string}` {
  const name = ref.trim().replace(/^\//, "");
  if (name === "") throw new SwarmError("InvalidArgument", "invalid container name or ID: value is empty");
  return `/containers/${encodeURIComponent(name)}`;
}

export function filtersQuery(given: readonly string[] | undefined): string | undefined {
  const filters = filtersOf(given);
  return filters.length === 0
    ? undefined
    : JSON.stringify(Object.fromEntries(filters.map(({ key }) => [key, valuesOf(filters, key)])));
}

export interface Period {
  readonly since?: string;
  readonly until?: string;
}

/** In seconds since 1970. */
export function periodQuery(period: Period, nowMs: number): Readonly<Record<keyof Period, string | undefined>> {
  const seconds = (name: keyof Period): string | undefined => {
    const text = period[name] ?? "";
    return text === "" ? undefined : (parseMoment(text, { name, nowMs }) / 1_000).toFixed(3);
  };
  return { since: seconds("since"), until: seconds("until") };
}
