// The ports at which a task serves its service's routes. They are fixed when the task is created, so they can differ
// between the tasks of a service during an update.

import type { RouteTargets, Task } from "../../gen/objects.ts";
import type { RouteTarget } from "../../gen/route-specs.ts";
import type { ServiceSpec } from "../../gen/specs.ts";
import { routeName, routesOf } from "./routes.ts";

/** The format level that routers and the nodes of routed tasks need. */
export const ROUTING_LEVEL = 3;

type Listener = Pick<RouteTarget, "port" | "protocol">;

/** Returns what a new task records, or undefined if the service has no routes. */
export function routeTargetsOf(spec: Pick<ServiceSpec, "routes">): RouteTargets | undefined {
  const targets = routesOf(spec).map((route) => ({
    route: routeName(route),
    port: route.port,
    protocol: route.protocol,
  }));
  return targets.length === 0 ? undefined : { targets };
}

/** Whether the task listens on exactly the ports, and with the protocols, that the routes use. */
export function hasRouteTargets(task: Pick<Task, "routeTargets">, spec: Pick<ServiceSpec, "routes">): boolean {
  const recorded = task.routeTargets?.targets ?? [];
  const routes = routesOf(spec);
  return (
    recorded.every((target) => routes.some((route) => isSame(route, target))) &&
    routes.every((route) => recorded.some((target) => isSame(route, target)))
  );
}

/** Returns where the task serves each of the spec's routes, or undefined for a route that it does not serve. */
export function listenersOf(
  task: Pick<Task, "routeTargets">,
  spec: Pick<ServiceSpec, "routes">,
): readonly (Listener | undefined)[] {
  // A task that will not be replaced must follow a route that moves to another of its ports.
  if (hasRouteTargets(task, spec)) return routesOf(spec);
  const recorded = task.routeTargets?.targets ?? [];
  return routesOf(spec).map((route) => {
    const name = routeName(route);
    return recorded.find((target) => target.route === name) ?? recorded.find(({ port }) => port === route.port);
  });
}

function isSame(a: Listener, b: Listener): boolean {
  return a.port === b.port && a.protocol === b.protocol;
}
