// Finds the routes and the routers in the stored state. Pure.

import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { RouteConfig } from "../../../proto/gen/route-specs.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import type { NormalizedNode, NormalizedService } from "../../../proto/model/objects.ts";
import { routeName, routesOf } from "../../../proto/model/routes/routes.ts";
import { meetsConstraints, parseConstraint } from "../../../proto/model/service/constraint.ts";

/** 128 bits, so that a deployer cannot choose a path whose ID is that of another route. */
const ID_LENGTH = 32;

/** `serviceId` is empty for a route of the cluster. `route` may be its name. */
export function routeId(serviceId: string, route: RouteConfig | string): string {
  return sha256Hex(`${serviceId} ${typeof route === "string" ? route : routeName(route)}`).slice(0, ID_LENGTH);
}

/** A service that is being removed has none, so that another may take its hosts at once. */
export function liveRoutes(service: NormalizedService | undefined): readonly RouteConfig[] {
  return service === undefined || service.pendingDelete ? [] : routesOf(service.spec);
}

/** Whether the node answers for routes while there are any. */
export function isRouter(node: NormalizedNode, constraints: readonly string[]): boolean {
  return meetsConstraints(node, constraints.map(parseConstraint));
}

export function isDraining({ description, spec }: NormalizedNode): boolean {
  return spec.availability === NodeSpec_Availability.DRAIN || description.shuttingDown;
}
