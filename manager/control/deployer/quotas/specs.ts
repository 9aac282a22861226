// The service specs that count against a deployer's quotas.

import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { peakReplicas } from "../../../../proto/model/service/autoscale.ts";
import { specStillNeeded } from "../../../../proto/model/service/working-spec.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import { isPerSlot } from "../../../../proto/model/volume/storage.ts";
import { liveServices } from "../../../persistence/store/lookups.ts";
import { plannedServices } from "../../../mechanisms/volumes/names.ts";
import type { Review } from "../review.ts";
import type { SpecChange } from "../service-change.ts";

/** What runs before the request, or may run without another one. A service can have several. */
export function currentSpecs(review: Review): readonly NormalizedServiceSpec[] {
  const live = liveServices(review.original).flatMap((service) => [service.spec, specStillNeeded(service)]);
  const planned = plannedServices(review.view).map(({ spec }) => spec);
  return [...live, ...planned].filter((spec) => spec !== undefined).filter((spec) => review.owns(spec));
}

export function requestedSpecs(changes: readonly SpecChange[]): readonly NormalizedServiceSpec[] {
  return changes
    .flatMap(
      ({ after, fallback, restored }) => after && [after, fallback && { ...fallback, mode: after.mode }, restored],
    )
    .filter((spec) => spec !== undefined);
}

/** How many names the mount's source expands to. */
export function slotCount(spec: NormalizedServiceSpec, mount: Mount): number {
  return isPerSlot(mount) ? (peakReplicas(spec) ?? 1) : 1;
}
