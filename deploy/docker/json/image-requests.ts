// Interprets Docker's filters and search terms for image prune and search, for both the CLI and the Engine API. Pure.

import type { Filter } from "../../../proto/gen/control.ts";
import type { FoundRepository, PruneImagesRequest } from "../../../proto/gen/local.ts";
import {
  type FilterTable,
  allOf,
  byBoolean,
  invalidFilter,
  takeBoolean,
  filterValues,
} from "../../../proto/model/filters.ts";
import { checkPruneFilters, parseUntil } from "../../../proto/model/prune-filters.ts";

/** `dangling=false` prunes tagged images too. Throws InvalidArgument. */
export function pruneRequest(filters: readonly Filter[], nowMs: number): PruneImagesRequest {
  const { isOn: onlyDangling = true, others } = takeBoolean(filters, "dangling");
  checkPruneFilters(others, nowMs);
  const until = filterValues(others, "until");
  return {
    all: !onlyDangling,
    filters: others.filter(({ key }) => key !== "until"),
    // At least 1, because 0 means no time limit.
    untilMs: until.length === 0 ? 0 : Math.max(1, parseUntil(until, { key: "until", nowMs })),
  };
}

export const SEARCH_FILTERS: FilterTable<FoundRepository> = {
  "is-official": byBoolean(({ isOfficial }) => isOfficial),
  stars: allOf((value) => {
    if (!/^\d+$/.test(value)) throw invalidFilter(`stars=${value}`, "it must be a non-negative integer");
    return (found) => found.stars >= Number(value);
  }),
};

/** The registry host at the start of a search term, or an empty string. */
export function searchedHost(term: string): string {
  const [first = ""] = term.split("/", 1);
  return term.includes("/") && (/[.:]/.test(first) || first === "localhost") ? first : "";
}
