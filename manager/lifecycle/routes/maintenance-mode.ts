// The handler that turns a route's maintenance mode on or off.

import { invalid, notFound } from "../../../proto/base/errors.ts";
import type { SetRouteMaintenanceRequest, SetRouteMaintenanceResponse } from "../../../proto/gen/routes.ts";
import { isInMaintenanceMode, routesOf, siteNames } from "../../../proto/model/routes/routes.ts";
import { findSite, parseRouteName } from "../../../proto/model/routes/text.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { claimsOn, ownerOf } from "../../mechanisms/routing/claims.ts";

/** Throws NotFound. */
export function findRoute(view: ReadTx, ref: string): ReturnType<typeof claimsOn>[number] {
  const claim = findSite(ref, claimsOn(view, parseRouteName(ref).host), ({ route }) => siteNames(route));
  if (claim === undefined) throw notFound(`no such route: ${ref}`);
  return claim;
}

/** Applies to all hosts of the route. It also forgets the sites of routes that the service no longer has. */
export function setRouteMaintenance(
  store: Store,
  { enabled, ref }: SetRouteMaintenanceRequest,
): Promise<SetRouteMaintenanceResponse> {
  return store.update((tx) => {
    const claim = findRoute(tx, ref);
    const { route, service } = claim;
    if (service === undefined) throw invalid(`${ownerOf(claim)} has no service, so it has no maintenance mode`);
    const sites = routesOf(service.spec)
      .filter((each) => (each === route ? enabled : isInMaintenanceMode(service, each)))
      .flatMap(siteNames);
    tx.services.update({ ...service, maintenance: sites.length === 0 ? undefined : { sites } });
    return { serviceId: service.id };
  });
}
