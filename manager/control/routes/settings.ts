// Checks a change to the cluster's router and ACME settings against the services.

import { equalValues } from "../../../proto/base/equal.ts";
import type { ClusterSpec } from "../../../proto/gen/specs.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import { routeName, routesOf } from "../../../proto/model/routes/routes.ts";
import { dashboardRoutes } from "../../certificates/own.ts";
import type { ReadTx } from "../../store/tx.ts";
import { fieldError } from "../validate/fields.ts";
import { claimsOn, routedServices } from "./claims.ts";
import { checkNotReserved, checkRouterPorts } from "./ports.ts";
import { type Routed, checkSources, sourceProblem } from "./sources.ts";

/** `view` already has the new settings. Throws InvalidArgument. */
export function checkRouterSettings(view: ReadTx, before: ClusterSpec): void {
  const { acme, router } = view.clusters.all()[0]?.spec ?? before;
  const dashboard = { id: "", routes: dashboardRoutes(view) };
  const hadDashboard = before.router?.dashboard;
  const hasRoutes = dashboard.routes.length > 0 || routedServices(view).length > 0;
  const isMoved = !equalValues(routerPorts(router), routerPorts(before.router));
  if (hasRoutes && (isMoved || (dashboard.routes.length > 0 && hadDashboard === undefined)))
    checkRouterPorts(view, router);
  else if (isMoved) checkNotReserved(view, router);
  for (const host of dashboard.routes.flatMap(({ hosts }) => hosts)) {
    const name = claimsOn(view, host)[0]?.service.spec.name;
    if (name !== undefined)
      throw fieldError("router.dashboard", `host ${host} is already in use by service ${name}: choose another`);
  }
  checkSources(view, dashboard, hadDashboard === undefined ? [] : [hadDashboard]);
  if (before.acme?.agreeTos !== true || acme?.agreeTos === true) return;
  const services = routedServices(view).map(({ id, spec }) => ({ id, routes: routesOf(spec) }));
  for (const routed of [dashboard, ...services]) checkWithoutAcme(view, routed);
}

function checkWithoutAcme(view: ReadTx, routed: Routed): void {
  const route = routed.routes.find((each) => sourceProblem(view, routed, each) !== undefined);
  if (route === undefined) return;
  throw fieldError(
    "acme",
    `ACME cannot be turned off, because route ${routeName(route)} needs it for tls=acme or http=redirect: change that route first`,
  );
}
