// Encodes arguments for Docker's API.

import { invalid } from "../../../proto/base/errors.ts";
import type { Filter } from "../../../proto/gen/control.ts";
import { filterValues } from "../../../proto/model/filters.ts";

/** Bounds in seconds since 1970. */
export type TimeRange = Readonly<Record<"since" | "until", string | undefined>>;

/** Throws InvalidArgument for an empty name, which usually comes from an unset shell variable. */
export function containerRef(given: string): string {
  const name = given.trim().replace(/^\//, "");
  if (name === "") throw invalid("invalid container name or ID: value is empty");
  return name;
}

export function filtersQuery(filters: readonly Filter[] = []): string | undefined {
  return filters.length === 0
    ? undefined
    : JSON.stringify(Object.fromEntries(filters.map(({ key }) => [key, filterValues(filters, key)])));
}

/** Requests an object in the form that the CLI has always printed, instead of the form that dockerd returns. */
export const OWN_FORM = { "tsswarm-form": true } as const;
