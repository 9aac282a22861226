// Finds the routers that a restored cluster's routes wait for, and the access that their reports have taken away. Pure.

import type { RouteConfig } from "../../../../proto/gen/route-specs.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { optionFile, routeName } from "../../../../proto/model/routes/routes.ts";
import { unreportedMembers } from "../../../persistence/store/restored.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isRouter } from "../stored-routes.ts";

/** An allow-list for no client, because an empty one admits all. */
export const NOBODY = "0.0.0.0/32";
/** A password file needs a user, and no password is known to have this hash. */
export const NO_USERS: string = `nobody:{SHA}${"A".repeat(27)}=\n`;
/** Begins the password files that reports write. A later report narrows them, but not a user's. */
export const REPORTED = "# The passwords on which the restored backup and the routers agree.\n";
/** Follows `REPORTED` if a router had a password that the file lacks. */
export const INCOMPLETE = "# Passwords that were set after the backup are missing.\n";

/**
 * No node serves a route while there are any. The first router to report may have been down when the protection was
 * added, so all are awaited until they are down. If none has reported, those that are down are awaited too.
 */
export function awaitedRouters(view: ReadTx): readonly NormalizedNode[] {
  const [cluster] = view.clusters.all();
  const restored = cluster?.restoredProtection;
  if (restored === undefined || restored.isRouterWaitOver) return [];
  const routers = unreportedMembers(view).filter((node) => isRouter(node, cluster?.spec.router?.constraints ?? []));
  return restored.routesReportedAtMs === 0 ? routers : routers.filter((node) => !isDown(node));
}

/** Why the route admits nobody since a restore, with the fix. */
export function closedProblem(route: RouteConfig, htpasswd: string): string | undefined {
  if (route.allow[0] === NOBODY)
    return `the allow-list of ${routeName(route)} admits nobody, because it changed after the restored backup: deploy its stack again, or set allow= with \`tsswarm service update --route-add\``;
  return htpasswd.endsWith(NO_USERS)
    ? `secret ${optionFile(route, "secret")} admits nobody, because its passwords ${changedText(route)}`
    : undefined;
}

/** Why the route rejects some of its users since a restore, with the fix. */
export function incompleteProblem(route: RouteConfig, htpasswd: string): string | undefined {
  return htpasswd.startsWith(REPORTED + INCOMPLETE)
    ? `it rejects the users whose passwords ${changedText(route)}`
    : undefined;
}

function changedText(route: RouteConfig): string {
  return `changed after the restored backup: deploy its stack again, or run \`tsswarm secret set ${optionFile(route, "secret")} FILE\``;
}
