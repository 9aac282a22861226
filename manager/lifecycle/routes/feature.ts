// Registers the calls for routes.

import { type ListRoutesDeps, listRoutes } from "../../mechanisms/routing/list.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { paged } from "../../mechanisms/calls/handlers.ts";
import { setRouteMaintenance } from "./maintenance-mode.ts";

export function handlers(deps: ListRoutesDeps & { readonly store: Store }): FeatureHandlers {
  return {
    listRoutes: paged(deps.clock, (request) => listRoutes(deps, request)),
    setRouteMaintenance: (request) => setRouteMaintenance(deps.store, request),
  };
}
