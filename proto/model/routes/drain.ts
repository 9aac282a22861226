// How long a routed task's stop waits for its open requests.

import { RouteConfig } from "../../gen/route-specs.ts";
import type { NormalizedService } from "../objects.ts";
import { drainTimeoutMs } from "./defaults.ts";
import { routesOf } from "./routes.ts";

/** The greatest drain-timeout that a route may have. */
export const DRAIN_TIMEOUT_MS_MAX = 3_600_000;

/** The longest timeout of the service's routes, or of its previous ones if an update removed them all. */
export function drainLimitMs(service: NormalizedService | undefined): number {
  const specs = [service?.spec, service?.previousSpec];
  const routes = specs.map((spec) => (spec === undefined ? [] : routesOf(spec))).find(({ length }) => length > 0);
  return Math.max(...(routes ?? [RouteConfig.create()]).map(drainTimeoutMs));
}
