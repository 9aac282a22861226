// Request handling shared by the swarm routes.

import { invalid } from "../../../../proto/base/errors.ts";
import type { ApiRequest } from "../server/request.ts";
import { withStatuses } from "../server/statuses.ts";
import type { Route } from "../route.ts";

/** Returns the object version that an update is based on. Throws InvalidArgument. */
export function versionOf({ query }: ApiRequest): number {
  const version = query.integer("version");
  if (version !== undefined) return version;
  throw invalid("version is missing: specify the Version.Index that the update is based on");
}

/** Docker reports a failed precondition on swarm objects as 400, not 409. */
export function mutationRoute(route: Route): Route {
  return withStatuses({ FailedPrecondition: 400 }, route);
}
