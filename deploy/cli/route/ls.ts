// `tsswarm route ls`: one row for each host of each route.

import { asWarning } from "../../../proto/base/warning.ts";
import { type FilterTable, compileFilters, oneOf } from "../../../proto/model/filters.ts";
import { isoTime } from "../../docker/json/value.ts";
import { type Context, warn } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { filtersOf } from "../options.ts";
import { NO_ROUTER, errorOf, isReady } from "../../../proto/model/routes/obstacles.ts";
import {
  CERTIFICATE_STATES,
  type Routing,
  type Site,
  fetchRouting,
  hasTasks,
  ownerName,
  sourceName,
  stateName,
} from "../../client/queries/routes.ts";

const WARNINGS_MAX = 10;

const COLUMNS: Columns = [
  ["ROUTE", "Name"],
  ["SERVICE", "Service"],
  ["PORT", "Port"],
  ["TASKS", "Tasks", ({ Maintenance, Tasks }) => `${String(Tasks)}${Maintenance ? " (maintenance)" : ""}`.trim()],
  ["TLS", "TLS"],
  ["CERTIFICATE", "Certificate", ({ Certificate }) => (Certificate === "none" ? "" : String(Certificate))],
  ["EXPIRES", "Expires", ({ Expires }) => String(Expires).slice(0, "2030-01-01".length)],
  ["ROUTERS", "Routers"],
];

const FILTERS: FilterTable<Site> = {
  certificate: oneOf("certificate", CERTIFICATE_STATES, ({ certificate }) => stateName(certificate)),
  host: (value) => (site) => site.certificate.host === value.toLowerCase(),
  name: (value) => (site) => site.name.startsWith(value),
  service: (value) => (site) => [site.route.serviceName, site.route.serviceId].includes(value),
};

export async function listRoutes(context: Context, options: ListOptions): Promise<void> {
  const matches = compileFilters(filtersOf(options.filter), FILTERS);
  const { routers, sites: all } = await fetchRouting(context, []);
  const sites = all.filter(matches);
  const rows = sites.map((site) => rowOf(site, routers));
  printList(context, { rows, columns: COLUMNS, id: "Name" }, options);
  if (options.quiet === true || options.format !== undefined || sites.length === 0) return;
  const problems = new Set([
    ...(routers.length === 0 ? [NO_ROUTER] : []),
    ...routers.flatMap((router) =>
      sites
        .map((site) => errorOf(router, site))
        .filter((error) => error !== "")
        .map((error) => `router ${router.hostname}: ${error}`),
    ),
    ...sites
      .map(({ certificate }) => certificate)
      .filter((certificate) => certificate.message !== "" && stateName(certificate) !== "none")
      .map(({ host, message }) => `certificate for ${host}: ${message}`),
  ]);
  for (const problem of [...problems].slice(0, WARNINGS_MAX))
    warn(context, asWarning("route-not-served", `WARNING: ${problem}`));
  if (problems.size > WARNINGS_MAX)
    warn(context, asWarning("list-truncated", `WARNING: ${problems.size - WARNINGS_MAX} more: see route inspect`));
}

function rowOf(site: Site, routers: Routing["routers"]): Row {
  const { certificate, name, route, url } = site;
  const { config, maintenance, servingTasks } = route;
  return {
    Name: name,
    Host: certificate.host,
    Path: config.path,
    URL: url,
    Service: ownerName(site),
    Port: hasTasks(site) ? String(config.port) : "",
    Tasks: hasTasks(site) ? String(servingTasks) : "",
    Redirect: config.options?.redirect?.location ?? "",
    Maintenance: maintenance === true,
    TLS: sourceName(certificate),
    Certificate: stateName(certificate),
    Expires: isoTime(certificate.expiresAtMs),
    Routers: `${routers.filter((router) => isReady(router, site)).length}/${routers.length}`,
  };
}
