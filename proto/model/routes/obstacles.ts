// Decides whether a route is served, from its status and the routers'. Pure.

import { RouteConfig_Tls } from "../../gen/route-specs.ts";
import {
  type CertificateStatus,
  type RouteStatus,
  type RouterStatus,
  CertificateStatus_State as State,
} from "../../gen/routes.ts";
import { closedPortsText } from "./closed-ports.ts";

/** How long a router may take to confirm a change. */
export const CONFIRM_MS = 45_000;

export interface RouteObstacle {
  /** A failure has been reported. The other kinds say what is awaited. */
  readonly kind: "failure" | "router" | "certificate" | "dns";
  /** `routers` is trouble that all routes share, and `route` is trouble with this one's settings or files. */
  readonly source: "routers" | "route" | "tasks" | "acme";
  readonly text: string;
  readonly routeId: string;
  /** Absent if it concerns all of the route's hosts. */
  readonly host?: string;
}

type Finding = Omit<RouteObstacle, "routeId">;

interface OfRoute {
  readonly route: RouteStatus;
}

/** Returns nothing if every router that is up serves the route with its certificates. */
export function routeObstacles(routers: readonly RouterStatus[], route: RouteStatus): readonly RouteObstacle[] {
  const found = [
    ...routerObstacles(routers, route),
    ...route.certificates.flatMap(certificateObstacle),
    ...taskObstacles(route),
  ];
  return found.map((each) => ({ ...each, routeId: route.id }));
}

/** Why the router cannot serve this route, or any. Empty if it reports no such error. */
export function errorOf({ error, nodeId }: RouterStatus, { route }: OfRoute): string {
  return error === "" ? (route.failures.find((each) => each.nodeId === nodeId)?.message ?? "") : error;
}

export function isReady(router: RouterStatus, { route }: OfRoute): boolean {
  return !router.down && errorOf(router, { route }) === "" && !route.pendingNodeIds.includes(router.nodeId);
}

export function closedTaskLines({ route }: OfRoute): readonly string[] {
  return route.closedTasks.flatMap(({ closed, name }) => (closed ? `${name}: ${closedPortsText(closed)}` : []));
}

/** A restored cluster has no routers while it waits for the old ones. */
export const NO_ROUTER =
  "no node is a router: see the constraints in `tsswarm info`, or after a restore, `tsswarm system restore --status`";

function routerObstacles(routers: readonly RouterStatus[], route: RouteStatus): readonly Finding[] {
  const up = routers.filter(({ down }) => !down);
  if (up.length === 0) {
    const text = routers.length === 0 ? NO_ROUTER : "every router is down";
    return [{ kind: "failure", source: "routers", text }];
  }
  return up
    .filter((router) => !isReady(router, { route }))
    .map((router) => {
      const error = errorOf(router, { route });
      const subject = `router ${router.hostname}`;
      if (error === "") return { kind: "router", source: "routers", text: `${subject} has not confirmed the change` };
      return { kind: "failure", source: router.error === "" ? "route" : "routers", text: `${subject}: ${error}` };
    });
}

function certificateObstacle({ awaitsDns, host, message, source, state }: CertificateStatus): readonly Finding[] {
  if (state === State.NONE || state === State.VALID) return [];
  const about = { host, source: source === RouteConfig_Tls.ACME ? "acme" : "route" } as const;
  if (state === State.PENDING)
    return [
      { ...about, kind: awaitsDns ? "dns" : "certificate", text: `the certificate for ${host} is still pending` },
    ];
  const what = state === State.EXPIRED ? `the certificate for ${host} has expired` : `${host} has no certificate`;
  return [{ ...about, kind: "failure", text: message === "" ? what : `${what}: ${message}` }];
}

/** A starting task is no obstacle, because a request may have just woken the service. */
function taskObstacles(route: RouteStatus): readonly Finding[] {
  const { closedTasks, maintenance, servingTasks } = route;
  if (servingTasks > 0 || maintenance === true || closedTasks.every(({ starting }) => starting)) return [];
  return closedTaskLines({ route }).map((line) => ({ kind: "failure", source: "tasks", text: `task ${line}` }));
}
