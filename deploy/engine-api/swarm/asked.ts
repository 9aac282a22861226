// What requests for swarm objects have in common.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { ApiRequest } from "../http/request.ts";
import { withStatuses } from "../http/statuses.ts";
import type { Route } from "../route.ts";

/** The version of the object that an update was made from. Throws InvalidArgument. */
export function versionOf({ query }: ApiRequest): number {
  const version = query.integer("version");
  if (version !== undefined) return version;
  throw new SwarmError(
    "InvalidArgument",
    "version is missing: an update names the Version.Index that it was made from",
  );
}

/** What the managers cannot do as things stand is a bad request to Docker, not a conflict. */
export function changing(route: Route): Route {
  return withStatuses({ FailedPrecondition: 400 }, route);
}
