// Serves the views of routes. History has the routes of services, but not the state of routers and certificates.

import { routesOf, siteNames } from "../../../../proto/model/routes/routes.ts";
import { type Routing, routingOf } from "../../../client/queries/routes.ts";
import type { AttentionItem } from "../../api/common.ts";
import { byText } from "../../api/order.ts";
import type { RouteViews } from "../../api/routes.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { ViewContext, ViewHandlers } from "../handlers.ts";
import { certificateInfo, currentRoutes, storedRoutes } from "./routes/rows.ts";
import { requireService } from "./find.ts";

const ITEMS_MAX = 100;
const PATH = ["routes"];

export const ROUTE_VIEWS: ViewHandlers<RouteViews> = {
  routes: {
    throttleMs: 2_000,
    everyMs: 5_000,
    load: async (context, { service = "" }) => {
      const { snapshot } = context;
      const chosen = service === "" ? undefined : requireService(snapshot, service);
      const found = await listRoutes(context, chosen === undefined ? [] : [chosen.id]);
      if (found !== undefined) return currentRoutes(found, snapshot.services);
      return storedRoutes(chosen === undefined ? [...snapshot.services.values()] : [chosen]);
    },
  },
  siteUrls: {
    throttleMs: 2_000,
    everyMs: 10_000,
    dependsOn: ({ services }) => [
      services
        .values()
        .flatMap(({ spec }) => routesOf(spec).flatMap(siteNames))
        .toArray()
        .join(),
    ],
    load: async (context) => {
      const found = hasRoutes(context.snapshot) ? await listRoutes(context, []) : undefined;
      const routes = found === undefined ? [] : currentRoutes(found).routes;
      return routes.filter(({ url }) => url !== "").map(({ name, url }) => [name, url] as const);
    },
  },
  routeProblems: {
    throttleMs: 2_000,
    everyMs: 10_000,
    dependsOn: (snapshot) => [hasRoutes(snapshot)],
    load: async (context) => {
      const found = hasRoutes(context.snapshot) ? await listRoutes(context, []) : undefined;
      return found === undefined ? [] : routeProblems(found);
    },
  },
};

function hasRoutes({ services }: Snapshot): boolean {
  return services.values().some(({ spec }) => routesOf(spec).length > 0);
}

/** Undefined for a past time. */
async function listRoutes(
  { control, isPast, signal }: ViewContext,
  serviceIds: readonly string[],
): Promise<Routing | undefined> {
  if (isPast) return undefined;
  return routingOf(await Array.fromAsync(control.listRoutes({ serviceIds }, { signal })));
}

/** Lists the certificates, routers and routes that need attention, worst first. */
export function routeProblems({ routers, sites }: Routing): readonly AttentionItem[] {
  const failing = (subject: string, reason: string): AttentionItem => ({
    tone: "error",
    label: "Router failing",
    subject,
    reason,
    path: PATH,
  });
  // A node that is down is already among the overview's problems.
  const ofRouters = routers
    .filter(({ down, error }) => !down && error !== "")
    .map(({ error, hostname }) => failing(hostname, error));
  for (const { name, route } of sites)
    for (const { message } of route.failures.slice(0, 1))
      ofRouters.push({ ...failing(name, message), label: "Route failing" });
  if (routers.length === 0 && sites.length > 0)
    ofRouters.push({
      ...failing("", "no node is a router: check the cluster's router constraints and the nodes' versions"),
      label: "No router",
    });
  // Routes with different paths share their host's certificate.
  const ofHosts = new Map<string, AttentionItem>();
  for (const { certificate } of sites) {
    const { reason, status } = certificateInfo(certificate);
    if (status.tone !== "error" && status.tone !== "warning") continue;
    const label = `Certificate ${status.label.toLowerCase()}`;
    ofHosts.set(certificate.host, { tone: status.tone, label, subject: certificate.host, reason, path: PATH });
  }
  const bySubject = (a: AttentionItem, b: AttentionItem): number =>
    Number(b.tone === "error") - Number(a.tone === "error") || byText(a.subject, b.subject);
  return [...ofRouters.sort(bySubject), ...[...ofHosts.values()].sort(bySubject)].slice(0, ITEMS_MAX);
}
