// Settings that older clients and Docker's do not know, and so drop when they read a spec and write it back. In a
// request, an absent setting keeps the stored value and an empty one removes it. An empty one is never stored.

import { equalValues } from "../../base/equal.ts";
import { RouterConfig } from "../../gen/route-specs.ts";
import type { ServiceSpec } from "../../gen/specs.ts";
import { mergeVolumePolicy } from "../volume/policy.ts";

type Kept = Pick<ServiceSpec, "onVolumeUnavailable" | "routes" | "autoscale" | "backups">;

/** Returns the service spec to store. */
export function withKeptSettings<T extends Kept>(requested: T, before: Kept | undefined): T {
  const routes = requested.routes ?? before?.routes;
  const autoscale = requested.autoscale ?? before?.autoscale;
  const backups = requested.backups ?? before?.backups;
  return {
    ...mergeVolumePolicy(requested, before),
    routes: routes?.routes.length === 0 ? undefined : routes,
    autoscale: autoscale?.max === 0 ? undefined : autoscale,
    backups: backups?.schedules.length === 0 ? undefined : backups,
  };
}

/** Returns the router settings to store. */
export function storedRouter(router: RouterConfig | undefined): RouterConfig | undefined {
  return equalValues(router, RouterConfig.create()) ? undefined : router;
}
