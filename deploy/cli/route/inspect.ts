// `tsswarm route inspect`.

import { notFound } from "../../../proto/base/errors.ts";
import type { RouterStatus } from "../../../proto/gen/routes.ts";
import { isRedirect } from "../../../proto/model/routes/routes.ts";
import { findSite, printRoute } from "../../../proto/model/routes/text.ts";
import { routeJson } from "../../docker/json/route.ts";
import { type Json, isoTime } from "../../docker/json/value.ts";
import type { Context } from "../context.ts";
import { pretty } from "../../client/describe/pretty.ts";
import { inspectObjects } from "../inspect.ts";
import { closedTaskLines, errorOf, isReady } from "../../../proto/model/routes/obstacles.ts";
import {
  type Routing,
  type Site,
  fetchRouting,
  hasTasks,
  ownerName,
  sourceName,
  stateName,
} from "../../client/queries/routes.ts";

type Found = Pick<Routing, "routers"> & { readonly site: Site };

export async function inspectRoutes(
  context: Context,
  refs: readonly string[],
  options: { readonly format?: string; readonly pretty?: boolean },
): Promise<void> {
  let routing: Routing | undefined;
  await inspectObjects<Found>(context, {
    refs,
    format: options.format,
    pretty: options.pretty === true ? prettyRoute : undefined,
    get: async (ref) => {
      routing ??= await fetchRouting(context, []);
      const site = findSite(ref, routing.sites, ({ name }) => [name]);
      if (site === undefined) throw notFound(`no such route: ${ref}`);
      return { site, routers: routing.routers };
    },
    json,
  });
}

function json({ routers, site }: Found): Json {
  const { certificate, name, route, url } = site;
  return {
    Name: name,
    URL: url,
    ServiceID: route.serviceId,
    ServiceName: route.serviceName,
    Spec: routeJson(route.config),
    ServingTasks: route.servingTasks,
    ...(route.closedTasks.length > 0 && {
      ClosedPorts: route.closedTasks.map(({ closed, name: task }) => ({
        Task: task,
        Ports: closed?.ports ?? [],
        Listeners: closed?.listeners.map(({ address, port }) => ({ Address: address, Port: port })) ?? [],
      })),
    }),
    ...(route.maintenance === true && { Maintenance: true }),
    Certificate: {
      State: stateName(certificate),
      Source: sourceName(certificate),
      ExpiresAt: isoTime(certificate.expiresAtMs),
      Message: certificate.message,
    },
    Routers: routers.map((router) => ({
      NodeID: router.nodeId,
      Hostname: router.hostname,
      State: routerState(router, site),
      Error: errorOf(router, site),
    })),
  };
}

function prettyRoute({ routers, site }: Found): string {
  const { certificate, name, route, url } = site;
  const routerLine = (router: RouterStatus): string =>
    [router.hostname, routerState(router, site), router.down ? "" : errorOf(router, site)].filter(Boolean).join(": ");
  return pretty([
    ["Route", name],
    ["URL", url],
    ["Service", ownerName(site)],
    ["Settings", hasTasks(site) || isRedirect(route.config) ? printRoute(route.config) : ""],
    ["Maintenance", route.maintenance === true ? "on" : ""],
    ["Serving tasks", hasTasks(site) ? String(route.servingTasks) : ""],
    ["Closed ports", closedTaskLines(site)],
    [
      "Certificate",
      [
        ["State", stateName(certificate)],
        ["Source", sourceName(certificate)],
        ["Expires", isoTime(certificate.expiresAtMs)],
        ["Message", certificate.message],
      ],
    ],
    ["Routers", routers.length === 0 ? "none" : routers.map(routerLine)],
  ]);
}

function routerState(router: RouterStatus, site: Site): string {
  if (router.down) return "down";
  if (errorOf(router, site) !== "") return "failed";
  if (!isReady(router, site)) return "pending";
  return router.draining ? "draining" : "ready";
}
