// Checks route options against the cluster: their secrets and configs and other redirects.

import { equalValues } from "../../../proto/base/equal.ts";
import type { SwarmError } from "../../../proto/base/errors.ts";
import type { RouteConfig } from "../../../proto/gen/route-specs.ts";
import { isRedirect, matchesPath, routeName } from "../../../proto/model/routes/routes.ts";
import { FILE_KIND_NAMES } from "../../../proto/model/secrets/files.ts";
import { readOptionFile } from "../../mechanisms/routing/resources.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { claimsOn } from "../../mechanisms/routing/claims.ts";
import type { Routed } from "./sources.ts";

/** Browsers give up after this many. */
const REDIRECTS_FOLLOWED_MAX = 20;

/** Routes that are as in `before` are not checked, so that their trouble does not block other updates. */
export function checkOptions(view: ReadTx, routed: Routed, before: readonly RouteConfig[]): void {
  if (equalValues(routed.routes, before)) return;
  for (const route of routed.routes) {
    const reject = (problem: string): SwarmError =>
      fieldError("routes", `invalid route ${routeName(route)}: ${problem}`);
    // An unchanged redirect is checked too, because the removal of another route can make it loop.
    if (isRedirect(route) && route.hosts.some((host) => loops(view, routed, { host, path: route.path || "/" })))
      throw reject("it leads to a redirect loop: change its target, or add exact to redirect only this path");
    if (before.some((had) => equalValues(had, route))) continue;
    for (const noun of FILE_KIND_NAMES) {
      const { problem } = readOptionFile(view, route, noun);
      if (problem !== undefined) throw reject(problem);
    }
  }
}

/** Follows only hosts that a route names. One that a wildcard matches may be served outside the cluster. */
function loops(view: ReadTx, { id, routes }: Routed, start: Readonly<Record<"host" | "path", string>>): boolean {
  let request = start;
  for (let count = 0; count < REDIRECTS_FOLLOWED_MAX; count += 1) {
    const { host, path } = request;
    const others = claimsOn(view, host).flatMap(({ route, service }) => (service?.id === id ? [] : route));
    const [matched] = [...routes, ...others]
      .filter((route) => route.hosts.includes(host) && matchesPath(route, path))
      .sort((a, b) => precedence(b) - precedence(a));
    const location = matched?.options?.redirect?.location;
    if (matched === undefined || location === undefined) return false;
    const { hostname, pathname, port } = new URL(location, "http://same");
    if (port !== "") return false;
    const rest = path === "/" ? "" : path.slice(matched.path.length);
    request = { host: location.startsWith("/") ? host : hostname, path: (pathname + rest).replace("//", "/") };
  }
  return true;
}

function precedence({ options, path }: RouteConfig): number {
  return path.length + Number(options?.exact === true);
}
