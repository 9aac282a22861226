// Rejects a change after which a volume would not get the replicas that its options request, because the data would
// only seem to be protected. A service that already lacks them stays changeable.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { failsOver, sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { hasBtrfs } from "../../mechanisms/placement/filters.ts";
import { storedHomeOf } from "../../mechanisms/volumes/requirements.ts";
import { homedMounts } from "../../mechanisms/volumes/uses.ts";
import { earlierVolumeMounts } from "./mounts.ts";
import type { ServiceStates } from "./service-states.ts";

interface Supply {
  readonly owners: readonly NormalizedService[];
  readonly requested: number;
  /** The nodes that suit all owners. Those that are down or drained count, because replicas follow when they return. */
  readonly nodes: number;
}

/** Throws FailedPrecondition. */
export function checkVolumeReplicas({ after, before, isComplete }: ServiceStates): void {
  const { service } = after;
  const homed = homedMounts(service);
  for (const mount of service.spec.task.container.mounts)
    if (homed.includes(mount)) {
      // Such a volume does not seem protected: it is listed as unprotected and raises an alert. A stack with failover
      // waits until it is protected, which could not succeed.
      if (before.service === undefined && failsOver(mount) && service.spec.failover === undefined) continue;
      const now = supplyOf(after, mount);
      if (now !== undefined && now.nodes < now.requested) checkNoWorse(mount, now, supplyOf(before, mount));
    } else if (replicasIn(mount) > 1 && !mount.readOnly && !isKnown(before, mount)) {
      // A stack gives the options to all of a volume's services, and a job works on the home of another.
      if (isJob(service.spec) && (!isComplete || supplyOf(after, mount) !== undefined)) continue;
      throw preconditionError(
        `volume ${mount.source || mount.target} would get no replicas, because service ${service.spec.name} gives it no home: use a named volume with a single replica, the mount option single-copy (in a stack file, x-tsswarm.single_copy_volumes) or {{.Task.Slot}} in its name, or remove the option replicas`,
      );
    }
}

function checkNoWorse({ source }: Mount, now: Supply, earlier: Supply | undefined): void {
  if (earlier !== undefined && now.requested <= earlier.requested && now.nodes >= earlier.nodes) return;
  const names = now.owners.map(({ spec }) => spec.name).sort();
  throw preconditionError(
    `volume ${source} needs ${now.requested} nodes for its replicas, but only ${now.nodes} can store it and run ${names.join(" and ")}: relax the constraints, add nodes with btrfs, or lower the option replicas`,
  );
}

/** Undefined if no service with a home on the service's copy of the volume requests replicas. */
function supplyOf({ service, view }: ServiceStates["before"], { source }: Mount): Supply | undefined {
  const mountsOf = (each: NormalizedService): readonly Mount[] => homedMounts(each).filter((m) => m.source === source);
  const home = service && storedHomeOf(view, service, source);
  const isBeside = (each: NormalizedService): boolean =>
    home === undefined || (storedHomeOf(view, each, source) ?? home) === home;
  const users = view.services
    .byVolume(source)
    .filter(({ id }) => id !== service?.id)
    .concat(service ?? []);
  const owners = users.filter((each) => mountsOf(each).length > 0 && isBeside(each));
  const requested = Math.max(1, ...owners.flatMap(mountsOf).map(replicasIn));
  if (requested === 1) return undefined;
  const allowed = view.nodes
    .all()
    .filter((node) => owners.every(({ spec }) => meetsPlacement(node, spec.task.placement)));
  // If no node has btrfs, no task starts and no data is written unprotected, so all allowed nodes count.
  return { owners, requested, nodes: allowed.filter(hasBtrfs).length || allowed.length };
}

/** Whether the service already requested the replicas in vain, or has some, which ended-protection.ts asks about. */
function isKnown({ service, view }: ServiceStates["before"], mount: Mount): boolean {
  if (service === undefined) return false;
  const hasHome = storedHomeOf(view, service, mount.source) !== undefined;
  return earlierVolumeMounts(mount, service.spec).some(
    (each) => replicasIn(each) > 1 && !each.readOnly && (hasHome || !homedMounts(service).includes(each)),
  );
}

function replicasIn(mount: Mount): number {
  return sizedOptionsOf(mount)?.replicas ?? 1;
}
