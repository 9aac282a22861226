// Fetches the state of the routes, and describes it for the `route` commands and for those that wait for a route.

import { RouteConfig, RouteConfig_Tls, type RouterConfig } from "../../../proto/gen/route-specs.ts";
import {
  type CertificateStatus,
  CertificateStatus_State,
  type ListRoutesResponse,
  type RouteStatus,
  type RouterStatus,
} from "../../../proto/gen/routes.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import { isRedirect, siteName } from "../../../proto/model/routes/routes.ts";
import type { OperationClient } from "../operation.ts";

/** One host of a route. */
export interface Site {
  readonly name: string;
  readonly url: string;
  readonly route: RouteStatus & { readonly config: RouteConfig };
  readonly certificate: CertificateStatus;
}

export interface Routing {
  /** Sorted by name. */
  readonly sites: readonly Site[];
  readonly routers: readonly RouterStatus[];
}

/** No IDs mean all routes. */
export async function fetchRouting(
  client: Pick<OperationClient, "control" | "signal">,
  serviceIds: readonly string[],
): Promise<Routing> {
  const control = await client.control();
  const pages = await Array.fromAsync(control.listRoutes({ serviceIds }, { signal: client.signal }));
  return routingOf(pages);
}

export function routingOf(pages: readonly ListRoutesResponse[]): Routing {
  const { config, routers = [] } = pages[0] ?? {};
  const routes = pages.flatMap((page) => page.routes);
  const sites = routes.flatMap((route) => sitesOf({ ...route, config: route.config ?? RouteConfig.create() }, config));
  return { sites: sites.sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name)), routers };
}

export function hasTasks({ route }: Site): boolean {
  return route.serviceId !== "" && !isRedirect(route.config);
}

export function ownerName({ route }: Site): string {
  return route.serviceName || (isRedirect(route.config) ? "(redirect)" : "(dashboard)");
}

export const CERTIFICATE_STATES: readonly string[] = Object.keys(CertificateStatus_State).map((name) =>
  name.toLowerCase(),
);

export function stateName({ state }: CertificateStatus): string {
  return CERTIFICATE_STATES[state] ?? "unknown";
}

export function sourceName({ source }: CertificateStatus): string {
  return (Object.entries(RouteConfig_Tls).find(([, value]) => value === source)?.[0] ?? "unknown").toLowerCase();
}

function sitesOf(route: Site["route"], config: RouterConfig | undefined): readonly Site[] {
  const { httpPort, httpsPort } = routerPorts(config);
  const { path } = route.config;
  return route.certificates.map((certificate) => {
    const { host, state } = certificate;
    const origin =
      state === CertificateStatus_State.VALID
        ? `https://${host}${httpsPort === 443 ? "" : `:${httpsPort}`}`
        : `http://${host}${httpPort === 80 ? "" : `:${httpPort}`}`;
    return { name: siteName(host, route.config), url: `${origin}${path}`, route, certificate };
  });
}
