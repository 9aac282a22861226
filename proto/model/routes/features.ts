// The stored features of routes, certificates and autoscaling. proto/model/features.ts lists them with the others.

import type { Feature } from "../feature-finder.ts";

/** Older nodes are never routers, and get no routed tasks. */
export const ROUTES: Feature = {
  level: 3,
  what: "a route",
  fields: ["ServiceSpec.routes?", "Task.routeTargets?"],
  otherwise: "refuse",
};

export const ROUTER_SETTINGS: Feature = {
  level: 3,
  what: "a router or ACME setting",
  fields: ["Cluster.spec.router?", "Cluster.spec.acme?"],
  otherwise: "refuse",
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

export const ROUTE_FEATURES: readonly Feature[] = [
  ROUTES,
  ROUTER_SETTINGS,
  AUTOSCALING,
  SHARED_VOLUMES,
  TRAFFIC_CANARIES,
];
