// Finds the routes that take over from others in a change. A route's name does not tell, because a change can also
// move, split or rename it, or leave its requests to a shorter route. Pure.

import type { RouteConfig } from "../../../../proto/gen/route-specs.ts";
import type { ServiceSpec } from "../../../../proto/gen/specs.ts";
import { DEFAULT_HOST, wildcardOf } from "../../../../proto/model/routes/hosts.ts";
import { matchesPath, routesOf, siteName } from "../../../../proto/model/routes/routes.ts";

/** One host of a route. */
export interface Site {
  readonly name: string;
  readonly host: string;
  readonly route: RouteConfig;
  /** The name of its service. */
  readonly owner: string;
}

export interface Succession {
  readonly from: Site;
  readonly to: Site;
  /**
   * - "same": they have the same name.
   * - "new": `to` is new, and takes some of the requests of `from` or replaces it under another name.
   * - "fallback": `from` is gone, and its requests go to `to`, which is new.
   * - "uncovered": the same, but `to` was there before.
   */
  readonly kind: "same" | "new" | "fallback" | "uncovered";
}

export type SiteChange = Readonly<Record<"before" | "after", readonly Site[]>>;

export function sitesIn(spec: Pick<ServiceSpec, "name" | "routes">): readonly Site[] {
  return routesOf(spec).flatMap((route) =>
    route.hosts.map((host) => ({ name: siteName(host, route), host, route, owner: spec.name })),
  );
}

export function successions({ after, before }: SiteChange): readonly Succession[] {
  const [had, has] = [indexOf(before), indexOf(after)];
  const fallbacks: Succession[] = [];
  const removed: Site[] = [];
  for (const from of before.filter(({ name }) => !has.named.has(name))) {
    const to = has.serving(from);
    const earlier = to && had.named.get(to.name);
    // Another service's route does not expose this service, unless it takes its place in this change.
    if (to === undefined || (to.owner !== from.owner && (earlier?.owner === to.owner || to.host !== from.host)))
      removed.push(from);
    else fallbacks.push({ from, to, kind: earlier === undefined ? "fallback" : "uncovered" });
  }
  const removedFrom = Map.groupBy(removed, ({ owner }) => owner);
  const heirs = after.flatMap((to): readonly Succession[] => {
    const same = had.named.get(to.name);
    if (same !== undefined) return [{ from: same, to, kind: "same" }];
    const wider = [had.serving(to) ?? []].flat().filter(({ host, owner }) => owner === to.owner || host === to.host);
    const renamed = (removedFrom.get(to.owner) ?? []).filter(
      ({ host, route }) => host === to.host || route.port === to.route.port,
    );
    return [...new Set([...wider, ...renamed])].map((from) => ({ from, to, kind: "new" }));
  });
  return [...heirs, ...fallbacks];
}

interface Index {
  readonly named: ReadonlyMap<string, Site>;
  /** The site that gets the requests of one that is not in the index. */
  readonly serving: (site: Site) => Site | undefined;
}

function indexOf(sites: readonly Site[]): Index {
  const byHost = Map.groupBy(sites, ({ host }) => host);
  const serving = ({ host, route: { path } }: Site): Site | undefined =>
    [host, wildcardOf(host), ...(byHost.has(host) ? [] : [DEFAULT_HOST])]
      .flatMap((each) =>
        (byHost.get(each) ?? [])
          .filter(({ route }) => route.options?.exact !== true && matchesPath(route, path))
          .sort((a, b) => b.route.path.length - a.route.path.length),
      )
      .at(0);
  return { named: new Map(sites.map((site) => [site.name, site])), serving };
}
