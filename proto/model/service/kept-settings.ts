// Settings that Docker's clients do not know, and so drop when they read a spec and write it back. In a
// request, an absent setting keeps the stored value and an empty one removes it. An empty one is never stored.

import { equalValues } from "../../base/equal.ts";
import { RouterConfig } from "../../gen/route-specs.ts";
import type { ClusterSpec, ServiceSpec } from "../../gen/specs.ts";
import { keptRoutes } from "../routes/kept-options.ts";
import { mergeVolumePolicy } from "../volume/policy.ts";

type Kept = Pick<
  ServiceSpec,
  "onVolumeUnavailable" | "routes" | "autoscale" | "backups" | "anonymousVolumes" | "scrub" | "failover"
>;

/** Returns the service spec to store. */
export function withKeptSettings<T extends Kept>(requested: T, before: Kept | undefined): T {
  const autoscale = requested.autoscale ?? before?.autoscale;
  const backups = requested.backups ?? before?.backups;
  const scrub = requested.scrub ?? before?.scrub;
  const failover = requested.failover ?? before?.failover;
  return {
    ...mergeVolumePolicy(requested, before),
    routes: keptRoutes(requested.routes, { stored: before?.routes }),
    anonymousVolumes: (requested.anonymousVolumes ?? before?.anonymousVolumes) || undefined,
    autoscale: autoscale?.max === 0 ? undefined : autoscale,
    backups: backups?.schedules.length === 0 ? undefined : backups,
    scrub: scrub?.command.length === 0 ? undefined : scrub,
    failover: failover?.maxLossMs === 0 ? undefined : failover,
  };
}

/** Returns the router settings to store. */
export function storedRouter(
  requested: RouterConfig | undefined,
  { router: before }: Partial<Pick<ClusterSpec, "router">> = {},
): RouterConfig | undefined {
  if (requested === undefined) return before;
  const redirects = requested.redirects ?? before?.redirects;
  const router = {
    ...requested,
    redirects: redirects?.routes.length === 0 ? undefined : redirects,
    behindFirewall: (requested.behindFirewall ?? before?.behindFirewall) || undefined,
  };
  return equalValues(router, RouterConfig.create()) ? undefined : router;
}
