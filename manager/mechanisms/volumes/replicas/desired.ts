// Looks up the size and the number of replicas that a volume should have.

import type { Mount } from "../../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isJob, replicasOf } from "../../../../proto/model/service/mode.ts";
import { desiredOptions } from "../../../../proto/model/volume/replica-health.ts";
import { type SizedOptions, sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import { dataMountsOf, isPerSlot, mountSourceForSlot, rejectsMount } from "../../../../proto/model/volume/storage.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { homedMounts, nextTaskOf } from "../uses.ts";

/** Maximum slots whose volumes are checked for options that the service does not mention. */
const SLOTS_MAX = 16;

/**
 * The existing services that have their home on the copy. A service that only has the name of a removed one is left out
 * if the node would reject its mount.
 */
export function servicesOn(tx: ReadTx, copy: NormalizedVolumeCopy): readonly NormalizedService[] {
  const isRejected = (mount: Mount): boolean => mount.source === copy.name && rejectsMount(copy, mount);
  return copy.homeOf
    .flatMap((name) => liveServiceNamed(tx, name) ?? [])
    .filter(({ spec }) => !spec.task.container.mounts.some(isRejected));
}

export function desiredOptionsOf(tx: ReadTx, copy: NormalizedVolumeCopy): SizedOptions | undefined {
  return desiredOptions(copy, servicesOn(tx, copy));
}

/**
 * Whether the service requests replicas for one of its volumes, or has its home on a volume that was created with them.
 */
export function hasVolumeReplicas(tx: ReadTx, service: NormalizedService): boolean {
  const isReplicated = ({ disk, homeOf }: NormalizedVolumeCopy): boolean =>
    (disk?.replicas ?? 0) > 1 && homeOf.includes(service.spec.name);
  return homedMounts(service).some((mount) => {
    const requested = sizedOptionsOf(mount);
    if (requested !== undefined) return requested.replicas > 1;
    const length = isPerSlot(mount) ? Math.min(SLOTS_MAX, replicasOf(service.spec) ?? 1) : 1;
    const names = Array.from({ length }, (_, index) => mountSourceForSlot(mount, nextTaskOf(service, index + 1)));
    return names.some((name) => tx.volumes.byName(name).some(isReplicated));
  });
}

/** The writable mounts for which each node has its own copy. */
export function mountsWithoutHome(service: NormalizedService): readonly Mount[] {
  const homed = homedMounts(service);
  return isJob(service.spec) ? [] : dataMountsOf(service.spec.task.container.mounts).filter((m) => !homed.includes(m));
}
