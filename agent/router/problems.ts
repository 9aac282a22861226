// Assigns each entry that a router cannot serve to the routes that it affects, so that the others count as served.

import { RouteConfig_Tls } from "../../proto/gen/route-specs.ts";
import type { RouteEntry, RouterReport } from "../../proto/gen/routes.ts";
import { ROUTE_ERRORS_MAX } from "../../proto/model/routes/defaults.ts";

/** It concerns either some routes, or the certificate of a host. */
export type Problem = { readonly message: string } & (
  | { readonly routeIds: readonly string[] }
  | { readonly host: string }
);

const MESSAGE_LENGTH_MAX = 1_000;

/** `obstacle` is what keeps the router as a whole from serving the table. */
export function errorsOf(
  { obstacle, problems }: { readonly obstacle?: string | undefined; readonly problems: readonly Problem[] },
  routes: ReadonlyMap<string, RouteEntry>,
): Pick<RouterReport, "error" | "routeErrors"> {
  const byRoute = new Map<string, string>();
  const byHost = new Map<string, string>();
  for (const problem of problems)
    if ("host" in problem) byHost.set(problem.host, problem.message);
    else for (const id of problem.routeIds) byRoute.set(id, problem.message);
  const routeErrors = (problems.length === 0 ? [] : [...routes.values()]).flatMap(({ config, id }) => {
    const hosts = config === undefined || config.tls === RouteConfig_Tls.NONE ? [] : config.hosts;
    const message = byRoute.get(id) ?? hosts.map((host) => byHost.get(host)).find((each) => each !== undefined);
    return message === undefined ? [] : { routeId: id, message: message.slice(0, MESSAGE_LENGTH_MAX) };
  });
  // A route that does not fit in the report must not count as served.
  const unlisted = routeErrors[ROUTE_ERRORS_MAX];
  const overflow = unlisted && `${routeErrors.length} routes are not served, for example: ${unlisted.message}`;
  return { error: obstacle ?? overflow ?? "", routeErrors: routeErrors.slice(0, ROUTE_ERRORS_MAX) };
}
