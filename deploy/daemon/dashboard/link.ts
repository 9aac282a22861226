// The handler of Local.CreateDashboardLink.

import { hostname } from "node:os";
import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import type { CreateDashboardLinkResponse } from "../../../proto/gen/local.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { TeamDashboard } from "./team-dashboard.ts";

/** `dashboard` is undefined unless this node serves it. */
export async function createDashboardLink(
  dashboard: Pick<TeamDashboard, "link"> | undefined,
  { caller, signal }: CallContext,
): Promise<CreateDashboardLinkResponse> {
  if (caller.kind !== "user")
    throw invalid(
      "a manager's dashboard signs in only users, never root: use the --context of a user (see `tsswarm user create`), or run `tsswarm dashboard` without --link",
    );
  if (dashboard === undefined)
    throw preconditionError(
      `manager ${hostname()} does not serve the dashboard: start its daemon with --dashboard-addr, or run \`tsswarm swarm update --dashboard-route HOST\``,
    );
  return dashboard.link(caller, signal);
}
