// The effective policies for replacing a service's tasks, which the spec alone does not show. `inspect` prints them.

import type { ClusterSpec, UpdateConfig } from "../../gen/specs.ts";
import { drainsStopFirst } from "./move-plan.ts";
import type { NormalizedServiceSpec } from "../objects.ts";
import { isJob, replicasOf } from "./mode.ts";
import { sizedOptionsOf } from "../volume/sized.ts";
import { type VolumePolicyName, exclusiveMounts, hasSingleCopy, volumePolicyOf } from "../volume/storage.ts";
import { orderWord, startsFirst } from "./update-plan.ts";
import { isKeepableCopy } from "../volume/kept-copies.ts";
import { setsVolumePolicy } from "../volume/policy.ts";

/** Orders are "start-first" or "stop-first". Jobs have none, and only replicated services have a drain order. */
export interface EffectivePolicy {
  readonly updateOrder: string | undefined;
  readonly rollbackOrder: string | undefined;
  readonly drainOrder: string | undefined;
  /** Undefined if the cluster's policy applies and is unknown. */
  readonly volumePolicy: VolumePolicyName | undefined;
}

export function effectivePolicy(spec: NormalizedServiceSpec, cluster: ClusterSpec | undefined): EffectivePolicy {
  const replicas = replicasOf(spec);
  // Fixed addresses force stop-first, because two tasks cannot share an address.
  const hasAddresses = spec.task.networks.some(({ addresses }) => addresses.length >= Math.max(1, replicas ?? 0));
  const mustStop = hasAddresses || spec.task.container.mounts.some(isKeepableCopy);
  const orderOf = (config: UpdateConfig): string | undefined =>
    isJob(spec) ? undefined : orderWord({ startFirst: startsFirst(spec, config) && !mustStop });
  const isKnown = cluster !== undefined || setsVolumePolicy(spec);
  const configured = isKnown ? volumePolicyOf(cluster && { spec: cluster }, spec) : undefined;
  const hasReplicas = exclusiveMounts(spec).some((mount) => (sizedOptionsOf(mount)?.replicas ?? 1) > 1);
  return {
    updateOrder: orderOf(spec.update),
    rollbackOrder: orderOf(spec.rollback),
    drainOrder: replicas === undefined ? undefined : orderWord({ startFirst: !drainsStopFirst(spec) && !mustStop }),
    volumePolicy: (hasReplicas && replicas !== undefined) || hasSingleCopy(spec) ? "wait" : configured,
  };
}
