// How many tasks a traffic canary has, and whether they run beside the replicas or take over some of their slots.

import type { TrafficCanary } from "../../gen/objects.ts";
import type { NormalizedService, NormalizedTaskSpec } from "../objects.ts";
import { replicasOf } from "../service/mode.ts";
import { isCompleted, isRollback } from "../service/update-plan.ts";
import { workingSpecOf } from "../service/working-spec.ts";
import { dataMountsOf, isPerSlot } from "../volume/storage.ts";
import { singleWriterMounts } from "../volume/sharing.ts";

/**
 * Whether the canary must take over existing slots. In an extra slot it would lack its static address, or write to a
 * volume that no replica mounts after the promotion.
 */
export function isCanaryInPlace(service: NormalizedService): boolean {
  return [service.spec, workingSpecOf(service)].some((spec) => spec !== undefined && isTiedToSlots(spec.task));
}

function isTiedToSlots({ container, networks }: NormalizedTaskSpec): boolean {
  return dataMountsOf(container.mounts).some(isPerSlot) || networks.some(({ addresses }) => addresses.length > 0);
}

/**
 * Enough tasks that none has more load than a replica, which follows scaling. It is 0 if the service has been scaled
 * down too far to run both versions.
 */
export function canaryTaskCount(
  service: NormalizedService,
  { share, tasks }: TrafficCanary,
  replicas: number = replicasOf(service.spec) ?? 0,
): number {
  // Without the tolerance, 7% of 100 would round up to 8.
  const count = Math.max(tasks, Math.ceil(share * replicas - 1e-9));
  if (isCanaryInPlace(service)) return Math.max(0, Math.min(count, replicas - 1));
  return singleWriterMounts(service.spec).length === 0 ? Math.min(count, replicas) : 0;
}

/** The slots that the service may have beyond its replicas. After a promotion, they last until the update completes. */
export function extraCanarySlots(service: NormalizedService, replicas?: number): number {
  const { updateStatus: status } = service;
  if (status?.trafficCanary === undefined || isRollback(status) || isCompleted(status)) return 0;
  return isCanaryInPlace(service) ? 0 : canaryTaskCount(service, status.trafficCanary, replicas);
}
