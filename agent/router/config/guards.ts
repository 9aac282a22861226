// Patterns for the requests that a task might read as a guarded path although they match another route. A guard is an
// allow-list, authentication, a limit or maintenance mode. rules/ambiguity.ts builds the text that the patterns match.

import { DEFAULT_HOST, wildcardOf } from "../../../proto/model/routes/hosts.ts";
import { NO_GUARD } from "./maps.ts";
import type { Route } from "./route.ts";

/** Limits a pattern's length. A deeper path is guarded from this depth on. */
const SEGMENTS_MAX = 100;
const FIELD = "[^?]*+";

export interface Guards {
  readonly patterns: readonly string[];
  /** Whether requests for the route must be compared with the patterns. */
  readonly hasRival: (route: Route, host: string) => boolean;
}

export function planGuards(routes: readonly Route[]): Guards {
  const complete = new Set(routes.flatMap(({ exact, hosts, path }) => (path === "" && !exact ? hosts : [])));
  // A host's wildcard gets the paths that the host has no route for.
  const siteOf = (host: string): string => (complete.has(host) ? host : wildcardOf(host));
  const all = routes.flatMap((route) => route.hosts.map((host) => ({ host, route })));
  const guarded = Map.groupBy(
    all.filter(({ route }) => route.guard !== NO_GUARD),
    ({ host }) => siteOf(host),
  );
  const rivalsOf = (route: Route, host: string): typeof all =>
    guarded.get(siteOf(host))?.filter((other) => other.route.guard !== route.guard) ?? [];
  const patterns: string[] = [];
  const rivals = new Set<(typeof all)[number]>();
  for (const { host, route } of all)
    for (const rival of rivalsOf(route, host)) {
      rivals.add(rival);
      if (exposes({ route, guarded: rival.route })) {
        const path = pathPattern({ ...rival.route, path: route.path + rival.route.path });
        patterns.push(pattern([route.identity, FIELD, hostPattern(rival.host), FIELD, path]));
      }
    }
  for (const { host, route } of rivals) {
    // A path that is literally within the guarded one has a route that overrides it.
    const outside = `(?!${escape(route.path)}${route.exact ? `${route.path === "" ? "/" : ""}[?]` : "[/?]"})${FIELD}`;
    patterns.push(pattern([FIELD, `(?!${route.guard})${FIELD}`, hostPattern(host), outside, pathPattern(route)]));
  }
  return { patterns, hasRival: (route, host) => rivalsOf(route, host).length > 0 };
}

/** Whether removing the route's prefix can leave a path that is guarded on the same server. */
function exposes({ guarded, route }: Readonly<Record<"route" | "guarded", Route>>): boolean {
  const isPartial = guarded.path !== "" || guarded.exact;
  return route.strips && !guarded.strips && isPartial && route.listener === guarded.listener;
}

function pattern(fields: readonly string[]): string {
  return `^${fields.join("[?]")}`;
}

function hostPattern(host: string): string {
  return escape(host).replace("*", host === DEFAULT_HOST ? "[*]" : "[^.?]*+");
}

/** Takes linear time, because HAProxy treats too much backtracking as a mismatch. */
function pathPattern({ exact, path }: Pick<Route, "exact" | "path">): string {
  const all = escape(path.toLowerCase()).split("/").slice(1);
  const segments = all.slice(0, SEGMENTS_MAX);
  const end = exact && all.length <= SEGMENTS_MAX ? "/*+(?:[?]|$)" : "[/?]";
  const adjacent = segments.map((segment) => `[/?]++${segment}`).join("");
  const scattered = segments.map((segment) => `(?>.*?/${segment}(?=[/?]))`).join("");
  return `(?:adjacent${adjacent}${end}|scattered${scattered})`;
}

/** Commands give backslashes a meaning. */
function escape(text: string): string {
  return text.replaceAll(".", "[.]");
}
