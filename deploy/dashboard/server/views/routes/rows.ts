// Turns routes into one row for each host, and routers into rows. Pure.

import { type RouteConfig, RouteConfig_Tls as Tls } from "../../../../../proto/gen/route-specs.ts";
import {
  type CertificateStatus,
  type RouterStatus,
  CertificateStatus_State as State,
} from "../../../../../proto/gen/routes.ts";
import type { NormalizedService } from "../../../../../proto/model/objects.ts";
import { hostProblem, pathProblem } from "../../../../../proto/model/routes/hosts.ts";
import { isRedirect, routesOf, siteName } from "../../../../../proto/model/routes/routes.ts";
import { routeOptions } from "../../../../../proto/model/routes/text.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { errorOf, isReady } from "../../../../../proto/model/routes/obstacles.ts";
import { type Routing, type Site, hasTasks } from "../../../../client/queries/routes.ts";
import type { Status } from "../../../api/common.ts";
import { byText } from "../../../api/order.ts";
import type { CertificateInfo, RouteList, RouteRow, RouterRow } from "../../../api/routes.ts";
import { concealed } from "../../actions/service/route.ts";

const ROWS_MAX = 5_000;
const SOURCES: Readonly<Partial<Record<Tls, string>>> = {
  [Tls.ACME]: "ACME",
  [Tls.INTERNAL]: "Internal CA",
  [Tls.SECRET]: "Secret",
};
const STATES: Readonly<Partial<Record<State, Status>>> = {
  [State.NONE]: { tone: "neutral", label: "None" },
  [State.PENDING]: { tone: "busy", label: "Pending" },
  [State.VALID]: { tone: "ok", label: "Valid" },
  [State.FAILED]: { tone: "error", label: "Failed" },
  [State.EXPIRED]: { tone: "error", label: "Expired" },
};

export function currentRoutes(
  { routers, sites }: Routing,
  services?: ReadonlyMap<string, NormalizedService>,
): RouteList {
  const rows = sites.map((site): RouteRow => ({
    ...storedRow(site.route.config, { host: site.certificate.host, service: site.route.serviceName }),
    url: linkOf(site),
    editable: editableOf(site, services?.get(site.route.serviceId)),
    status: siteStatus(site, routers),
    certificate: certificateInfo(site.certificate),
  }));
  const sorted = routers.toSorted(
    (a, b) => Number(b.error !== "") - Number(a.error !== "") || byText(a.hostname, b.hostname),
  );
  return { ...limited(rows), routers: sorted.map(routerRow) };
}

export function storedRoutes(services: readonly NormalizedService[]): RouteList {
  return limited(
    services.flatMap(({ spec }) =>
      routesOf(spec).flatMap((route) => route.hosts.map((host) => storedRow(route, { host, service: spec.name }))),
    ),
  );
}

function certificateInfo({ expiresAtMs, message, source, state }: CertificateStatus): CertificateInfo {
  const status: Status | undefined =
    state === State.VALID && message !== "" ? { tone: "warning", label: "Not renewed" } : STATES[state];
  return {
    status: status ?? { tone: "neutral", label: "Unknown" },
    source: SOURCES[source] ?? "",
    expiresAtMs,
    reason: message,
  };
}

function editableOf({ route }: Site, service: NormalizedService | undefined): RouteRow["editable"] {
  return service && { stack: service.spec.labels[STACK_LABEL] ?? "", isInMaintenanceMode: route.maintenance === true };
}

function limited(rows: RouteRow[]): RouteList {
  rows.sort((a, b) => byText(a.name, b.name));
  return { routes: rows.slice(0, ROWS_MAX), omitted: Math.max(0, rows.length - ROWS_MAX) };
}

function storedRow(route: RouteConfig, { host, service }: Readonly<Record<"host" | "service", string>>): RouteRow {
  const options = routeOptions(route)
    .map(concealed)
    .map(({ key, value }) => (value === undefined ? key : `${key}=${value}`));
  return {
    name: siteName(host, route),
    url: "",
    service,
    port: route.port,
    options,
    ...(isRedirect(route) && { isRedirect: true }),
  };
}

/** The names are checked again, because a link must not lead anywhere but to the host that it shows. */
function linkOf({ certificate: { host }, route, url }: Site): string {
  return host.startsWith("*") || (hostProblem(host) ?? pathProblem(route.config.path)) !== undefined ? "" : url;
}

function siteStatus(site: Site, routers: readonly RouterStatus[]): Status {
  const ready = routers.filter((router) => isReady(router, site)).length;
  const hasFailed = routers.some((router) => router.down || errorOf(router, site) !== "");
  if (routers.every(({ down }) => down)) return { tone: "error", label: "No router" };
  if (ready < routers.length)
    return { tone: hasFailed ? "warning" : "busy", label: `On ${ready} of ${routers.length} routers` };
  if (site.route.maintenance === true) return { tone: "warning", label: "Maintenance" };
  return hasTasks(site) && site.route.servingTasks === 0
    ? { tone: "neutral", label: "No tasks" }
    : { tone: "ok", label: "Serving" };
}

function routerRow(router: RouterStatus): RouterRow {
  return { nodeId: router.nodeId, node: router.hostname, status: routerStatus(router), error: router.error };
}

function routerStatus({ down, draining, error }: RouterStatus): Status {
  if (down) return { tone: "error", label: "Down" };
  if (error !== "") return { tone: "error", label: "Failing" };
  return draining ? { tone: "neutral", label: "Draining" } : { tone: "ok", label: "Serving" };
}
