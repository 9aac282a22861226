// Puts the gate in front of every route of the Docker API.

import { defined } from "../../../proto/base/assert.ts";
import type { Permission } from "../../../proto/model/users/permissions.ts";
import type { Route, Routes } from "../http/route.ts";
import { ROUTE_PERMISSIONS } from "./route-permissions.ts";

export function gateRoutes(routes: Routes): Routes {
  const permissions: Readonly<Record<string, Permission>> = ROUTE_PERMISSIONS;
  const entries = Object.entries<Route>(routes).map(([key, route]): [string, Route] => {
    const permission = defined(permissions[key], `the permission of ${key}`);
    const gated: Route = async (request, backend) => {
      try {
        return await route(await backend.gate.authorize(request, permission, key), backend);
      } catch (error) {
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
