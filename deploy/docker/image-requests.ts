// What Docker's filters and terms mean for pruning and searching images, for the command and the Engine API alike. Pure.

import { SwarmError } from "../../proto/base/errors.ts";
import { parseMoment } from "../../proto/base/moment.ts";
import type { Filter } from "../../proto/gen/control.ts";
import type { FoundRepository, PruneImagesRequest } from "../../proto/gen/local.ts";
import { type FilterTable, oneOf } from "../../proto/model/filters.ts";

export function pruneRequest(
  filters: readonly Filter[],
  { all, nowMs }: { readonly all: boolean; readonly nowMs: number },
): PruneImagesRequest {
  const moments = filters.filter(({ key }) => key === "until").flatMap(({ values }) => values);
  const untilMs = moments.map((text) => parseMoment(text, { name: "until", nowMs }));
  return {
    all,
    filters: filters.filter(({ key }) => key !== "until"),
    // 0 would be all of them.
    untilMs:
      untilMs.length === 0
        ? 0
        : Math.max(
            1,
            untilMs.reduce((a, b) => Math.min(a, b)),
          ),
  };
}

export const SEARCH_FILTERS: FilterTable<FoundRepository> = {
  "is-official": oneOf("is-official", ["true", "false"], ({ isOfficial }) => String(isOfficial)),
  stars: (value) => {
    if (!/^\d+$/.test(value))
      throw new SwarmError("InvalidArgument", `invalid filter 'stars=${value}': it must be a whole number`);
    return (found) => found.stars >= Number(value);
  },
};

/** The registry that a search term begins with; empty: none. */
export function searchedHost(term: string): string {
  const [first = ""] = term.split("/", 1);
  return term.includes("/") && (/[.:]/.test(first) || first === "localhost") ? first : "";
}
