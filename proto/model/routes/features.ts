// The stored features of routes, certificates and autoscaling. proto/model/features.ts lists them with the others.

import { type RouteConfig, RouteConfig_Protocol } from "../../gen/route-specs.ts";
import type { Feature } from "../feature-finder.ts";
import { DEFAULT_HOST } from "./hosts.ts";
import { routesOf } from "./routes.ts";

/** Older nodes are never routers, and get no routed tasks. */
export const ROUTES: Feature = {
  level: 3,
  what: "a route",
  fields: ["ServiceSpec.routes?", "Task.routeTargets?"],
  otherwise: "refuse",
};

export const ROUTE_OPTIONS: Feature = {
  level: 4,
  what: "this route option",
  fields: ["ServiceSpec.routes.routes.options?", "Cluster.spec.router.dashboard.options?"],
  otherwise: "refuse",
};

const ROUTE_VALUES: Feature = {
  level: 4,
  what: "a route with protocol=https or the default host",
  fields: [],
  isUsedBy: (spec) => routesOf(spec).some(hasNewerValue),
  otherwise: "refuse",
};

export const ROUTER_REDIRECTS: Feature = {
  level: 4,
  what: "a redirect without a service",
  fields: ["Cluster.spec.router.redirects?"],
  otherwise: "refuse",
};

export const ROUTE_MAINTENANCE: Feature = {
  level: 4,
  what: "maintenance of a route",
  fields: ["Service.maintenance?", "DeploymentStep.maintenance?"],
  otherwise: "refuse",
};

export function hasNewerValue({ hosts, protocol }: RouteConfig): boolean {
  return protocol === RouteConfig_Protocol.HTTPS || hosts.includes(DEFAULT_HOST);
}

export const ROUTER_SETTINGS: Feature = {
  level: 3,
  what: "a router or ACME setting",
  fields: ["Cluster.spec.router?", "Cluster.spec.acme?"],
  otherwise: "refuse",
};

/** An older manager may drop them, because the task's error has the same as text. */
const CLOSED_PORTS: Feature = {
  level: 4,
  what: "a task's closed ports",
  fields: ["Task.status.closedPorts?"],
  otherwise: "store",
};

export const AUTOSCALING: Feature = {
  level: 3,
  what: "autoscaling",
  fields: ["ServiceSpec.autoscale?", "Service.scaling?"],
  otherwise: "refuse",
};

export const SHARED_VOLUMES: Feature = {
  level: 3,
  what: "the mount option volume-shared",
  fields: ["TaskSpec.container.mounts.volumeShared?", "ServiceSpec.task.container.mounts.volumeShared?"],
  otherwise: "refuse",
};

export const TRAFFIC_CANARIES: Feature = {
  level: 3,
  what: "--canary-traffic",
  fields: ["Service.updateStatus.trafficCanary?"],
  otherwise: "refuse",
};

export const ACME_DNS: Feature = {
  level: 4,
  what: "--acme-dns-job",
  fields: ["Cluster.spec.acme.dns?", "Certificate.dnsRecords", "Service.jobStatus.request?"],
  otherwise: "refuse",
};

const SHARED_CERTIFICATES: Feature = {
  level: 4,
  what: "sharing a wildcard certificate",
  fields: ["Certificate.shareable?", "Certificate.followsWildcard?"],
  otherwise: "leave out at first",
};

const CHAIN_WARNINGS: Feature = {
  level: 4,
  what: "a warning about a certificate chain",
  fields: ["Certificate.warning?"],
  otherwise: "leave out at first",
};

export const ROUTE_FEATURES: readonly Feature[] = [
  ACME_DNS,
  SHARED_CERTIFICATES,
  CHAIN_WARNINGS,
  ROUTES,
  ROUTE_OPTIONS,
  ROUTE_VALUES,
  ROUTER_REDIRECTS,
  ROUTE_MAINTENANCE,
  ROUTER_SETTINGS,
  CLOSED_PORTS,
  AUTOSCALING,
  SHARED_VOLUMES,
  TRAFFIC_CANARIES,
];
