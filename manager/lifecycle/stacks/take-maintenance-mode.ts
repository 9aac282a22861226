// When a deploy moves a route to another service, moves the route's maintenance mode with it. The old service still
// lists the setting after it has lost the route. If that service has been removed, its deployment step does.

import type { NormalizedService } from "../../../proto/model/objects.ts";
import { sitesOf } from "../../../proto/model/routes/routes.ts";
import { liveService } from "../../persistence/store/lookups.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";

/** Returns the service, which is not stored yet, with the maintenance mode of the sites that it gains. */
export function takeMaintenanceMode(tx: WriteTx, deploymentId: string, service: NormalizedService): NormalizedService {
  const gained = new Set(sitesOf(service.spec));
  for (const site of sitesOf(tx.services.get(service.id)?.spec)) gained.delete(site);
  if (gained.size === 0) return service;
  const sites = new Set(service.maintenance?.sites);
  for (const step of tx.deploymentSteps.byDeployment(deploymentId)) {
    const other = liveService(tx, step.objectId);
    const theirs = (other ?? step).maintenance?.sites ?? [];
    const { left, taken } = Object.groupBy(theirs, (site) => (gained.has(site) ? "taken" : "left"));
    if (taken === undefined || other?.id === service.id) continue;
    for (const site of taken) sites.add(site);
    const maintenance = left && { sites: left };
    if (other === undefined) tx.deploymentSteps.update({ ...step, maintenance });
    else tx.services.update({ ...other, maintenance });
  }
  return sites.size === 0 ? service : { ...service, maintenance: { sites: [...sites] } };
}
