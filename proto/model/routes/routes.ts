// Finds the routes of services and of the cluster, and names them.

import type { Service } from "../../gen/objects.ts";
import type { RouteConfig, RouterConfig } from "../../gen/route-specs.ts";
import type { ServiceSpec } from "../../gen/specs.ts";

export function routesOf(spec: Partial<Pick<ServiceSpec, "routes">>): readonly RouteConfig[] {
  return spec.routes?.routes ?? [];
}

export function redirectsOf(config: RouterConfig | undefined): readonly RouteConfig[] {
  return config?.redirects?.routes ?? [];
}

/** The routes that belong to no service. */
export function clusterRoutesOf(config: RouterConfig | undefined): readonly RouteConfig[] {
  return [...(config?.dashboard === undefined ? [] : [config.dashboard]), ...redirectsOf(config)];
}

/** The routes that send requests to the service's tasks. Routers answer for redirects themselves. */
export function taskRoutesOf(spec: Partial<Pick<ServiceSpec, "routes">>): readonly RouteConfig[] {
  return routesOf(spec).filter((route) => !isRedirect(route));
}

export function isRedirect({ options }: Pick<RouteConfig, "options">): boolean {
  return options?.redirect !== undefined;
}

export function hasLogin({ options }: RouteConfig): boolean {
  return options !== undefined && (options.basicAuthSecret !== "" || options.forwardAuth !== undefined);
}

export function isRestricted(route: RouteConfig): boolean {
  return route.allow.length > 0 || hasLogin(route);
}

/** The name of the secret with the route's passwords, or of the config with its error page. Empty if it has none. */
export function optionFile({ options }: RouteConfig, noun: "secret" | "config"): string {
  return (noun === "secret" ? options?.basicAuthSecret : options?.errorPageConfig) ?? "";
}

/** The names of all secrets or configs that the route uses. */
export function filesOfRoute(route: RouteConfig, noun: "secret" | "config"): readonly string[] {
  return [optionFile(route, noun), ...(noun === "secret" ? [route.certSecret, route.keySecret] : [])].filter(Boolean);
}

/** The name of the first site, which identifies a route in messages and across updates. */
export function routeName(route: Pick<RouteConfig, "hosts" | "path" | "options">): string {
  return siteName(route.hosts[0] ?? "", route);
}

/** A site is one host of a route: "shop.example.com/api" or "shop.example.com,exact". No two routes share one. */
export function siteName(host: string, { options, path }: Pick<RouteConfig, "path" | "options">): string {
  return `${host}${path}${options?.exact === true ? ",exact" : ""}`;
}

export function siteNames(route: RouteConfig): readonly string[] {
  return route.hosts.map((host) => siteName(host, route));
}

export function sitesOf(spec: Pick<ServiceSpec, "routes"> | undefined): readonly string[] {
  return routesOf(spec ?? {}).flatMap(siteNames);
}

/** Whether a request for this path matches the route, if no other route takes precedence. */
export function matchesPath(route: RouteConfig, path: string): boolean {
  return route.options?.exact === true ? path === (route.path || "/") : `${path}/`.startsWith(`${route.path}/`);
}

export function isInMaintenanceMode({ maintenance }: Pick<Service, "maintenance">, route: RouteConfig): boolean {
  return maintenance !== undefined && siteNames(route).some((site) => maintenance.sites.includes(site));
}
