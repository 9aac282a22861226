// Limits the regular expressions of viewers and deployers. Matching blocks the daemon, and on the leader a few seconds
// of that cause an election.

import type { Filter } from "../../gen/control.ts";
import { filterValues } from "../filters.ts";
import { denied } from "./permissions.ts";
import type { NormalizedUser } from "./user.ts";

const PATTERNS_MAX = 16;
const REPETITION_OR_GROUP = /[*+?{(]/;

/** For the filters of networks and volumes. Throws PermissionDenied. */
export function requireSimplePatterns(user: NormalizedUser, filters: readonly Filter[]): void {
  const patterns = ["name", "id"].flatMap((key) => filterValues(filters, key));
  if (patterns.length > PATTERNS_MAX || patterns.some((pattern) => REPETITION_OR_GROUP.test(pattern)))
    throw denied(
      user,
      `may filter by at most ${PATTERNS_MAX} names or IDs, without * + ? { or (: any part of one matches`,
    );
}
