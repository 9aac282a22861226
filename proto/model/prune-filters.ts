// The filters that Docker's prune commands share: label, label! and until.

import { isSwarmError } from "../base/errors.ts";
import { parseTimestamp } from "../base/timestamp.ts";
import type { Filter } from "../gen/control.ts";
import { type FilterTable, type JointTest, type Labels, byLabels, compileFilters, invalidFilter } from "./filters.ts";

/**
 * Throws InvalidArgument for filters that a prune would reject. For callers that prune in several steps.
 */
export function checkPruneFilters(filters: readonly Filter[], nowMs: number): void {
  compileFilters(filters, { ...labelFilters(() => ({})), until: byUntil(() => 0, nowMs) });
}

/** Each value of `label!` protects the objects that have it. Docker deletes those that lack any other value. */
export function labelFilters<T>(labelsOf: (object: T) => Labels): FilterTable<T> {
  const label = byLabels(labelsOf);
  return {
    label,
    "label!": {
      together: (values, key) => {
        const tests = values.map((value) => label.together([value], key));
        return (object) => tests.length > 0 && !tests.some((has) => has(object));
      },
    },
  };
}

/** Matches objects whose time is at or before the given one. */
export function byUntil<T>(timeMsOf: (object: T) => number, nowMs: number): JointTest<T> {
  return {
    together: (values, key) => {
      const untilMs = parseUntil(values, { key, nowMs });
      return (object) => timeMsOf(object) <= untilMs;
    },
  };
}

/**
 * Parses one value, such as "24h", "2026-01-31T08:00:00Z" or Unix seconds, into Unix milliseconds. Throws
 * InvalidArgument.
 */
export function parseUntil(
  values: readonly string[],
  { key, nowMs }: { readonly key: string; readonly nowMs: number },
): number {
  const [text = "", ...more] = new Set(values);
  if (more.length > 0) throw invalidFilter(key, `more than one ${key} filter specified`);
  try {
    // Docker reads a date, or a date and an hour, as local time.
    const complete = text.replace(/^\d{4}-\d\d-\d\d$/, "$&T00").replace(/^\d{4}-\d\d-\d\dT\d\d$/, "$&:00");
    return parseTimestamp(complete, { name: key, nowMs });
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw invalidFilter(
      `${key}=${text}`,
      "it must be a timestamp such as 2026-01-31T08:00:00Z, or a duration such as 24h",
    );
  }
}
