// Puts the gate in front of every route of the Docker API.

import { defined } from "../../../proto/base/assert.ts";
import { isSwarmError, rewrap } from "../../../proto/base/errors.ts";
import type { CallRule } from "../../../proto/model/users/calls.ts";
import type { Route, Routes } from "../http/route.ts";
import { ROUTE_PERMISSIONS, type RouteKey } from "./route-permissions.ts";

/** `docker inspect NAME` tries these among others, and continues only after a 404. Their denials are routine. */
const LOOKUPS: readonly string[] = [
  "GET /containers/{ref}/json",
  "GET /images/{ref}/json",
  "GET /volumes/{ref}",
  "GET /plugins/{ref}/json",
] satisfies RouteKey[];

export function gateRoutes(routes: Routes): Routes {
  const permissions: Readonly<Record<string, CallRule>> = ROUTE_PERMISSIONS;
  const entries = Object.entries<Route>(routes).map(([key, route]): [string, Route] => {
    const permission = defined(permissions[key], `the permission of ${key}`);
    const gated: Route = async (request, backend) => {
      try {
        return await route(await backend.gate.authorize(request, permission), backend);
      } catch (error) {
        if (LOOKUPS.includes(key) && request.caller.kind === "user" && isSwarmError(error, "PermissionDenied"))
          throw rewrap(error, error.message, "NotFound");
        await backend.gate.auditFailure(
          request,
          key.replace("{ref}", () => request.ref),
          error,
        );
        throw error;
      }
    };
    return [key, gated];
  });
  return Object.fromEntries(entries);
}
