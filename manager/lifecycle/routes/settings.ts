// Checks a change to the cluster's router and ACME settings against the services.

import { equalValues } from "../../../proto/base/equal.ts";
import type { ClusterSpec } from "../../../proto/gen/specs.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import { clusterRoutesOf, redirectsOf, routeName, routesOf } from "../../../proto/model/routes/routes.ts";
import { findDnsJob } from "../../mechanisms/routing/dns-job.ts";
import { clusterRoutes } from "../../mechanisms/routing/certificates/own.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { routedServices } from "../../mechanisms/routing/claims.ts";
import { checkSites } from "./conflicts.ts";
import { checkOptions } from "./options.ts";
import { checkNotReserved, checkRouterPorts } from "./ports.ts";
import { type Routed, checkSources, sourceProblem } from "./sources.ts";

/** `view` already has the new settings. Throws InvalidArgument. */
export function checkRouterSettings(view: ReadTx, before: ClusterSpec): void {
  const { acme, router } = view.clusters.all()[0]?.spec ?? before;
  const own = { id: "", routes: clusterRoutes(view) };
  const had = clusterRoutesOf(before.router);
  const hasRoutes = own.routes.length > 0 || routedServices(view).length > 0;
  const isMoved = !equalValues(routerPorts(router), routerPorts(before.router));
  if (hasRoutes && (isMoved || (own.routes.length > 0 && had.length === 0))) checkRouterPorts(view, router);
  else if (isMoved) checkNotReserved(view, router);
  for (const host of router?.dashboard?.hosts ?? []) {
    const name = view.services.byRouteHost(host)[0]?.spec.name;
    if (name !== undefined)
      throw fieldError("router.dashboard", `host ${host} is already in use by service ${name}: choose another`);
  }
  if (router?.dashboard?.allow.length === 0 && (before.router?.dashboard?.allow.length ?? 0) > 0)
    throw fieldError(
      "router.dashboard",
      "the dashboard's route would lose its allow-list: repeat the option allow, or admit everyone with allow=0.0.0.0/0,allow=::/0",
    );
  checkSites(view, { owner: "the cluster's redirects", routes: redirectsOf(router) });
  checkSources(view, own, had);
  checkOptions(view, own, had);
  const job = acme?.dns && acme.dns.job !== before.acme?.dns?.job ? findDnsJob(view, acme.dns.job) : undefined;
  if (typeof job === "string") throw fieldError("acme.dns.job", job);
  if (before.acme?.agreeTos !== true) return;
  const isOn = acme?.agreeTos === true;
  if (isOn && equalValues(acme.dns, before.acme.dns)) return;
  const services = routedServices(view).map(({ id, spec }) => ({ id, routes: routesOf(spec) }));
  for (const routed of [own, ...services]) checkWithout(isOn ? "DNS-01" : "ACME", view, routed);
}

function checkWithout(what: string, view: ReadTx, routed: Routed): void {
  const route = routed.routes.find((each) => sourceProblem(view, routed, each) !== undefined);
  if (route === undefined) return;
  throw fieldError(
    "acme",
    `${what} cannot be turned off, because route ${routeName(route)} needs it for tls=acme, http=redirect or its login: change that route first`,
  );
}
