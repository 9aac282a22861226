// Rejects a larger size for a volume that has no home, because only a home grows, and more replicas than nodes.

import { preconditionError } from "../../../proto/base/errors.ts";
import { printBytes } from "../../../proto/base/units.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { isPrimary } from "../../../proto/model/volume/replica-health.ts";
import { sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { rejectsMount, storageKindOf } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { ownersOf } from "../../mechanisms/volumes/backups/users.ts";
import { VolumeNames } from "../../mechanisms/volumes/names.ts";
import { homedMounts } from "../../mechanisms/volumes/uses.ts";
import { earlierVolumeMounts } from "./mounts.ts";

/** Throws FailedPrecondition. The service's current and previous sizes are allowed, whatever its volumes have. */
export function checkVolumeSizes(view: ReadTx, spec: NormalizedServiceSpec, before?: NormalizedService): void {
  checkEnoughNodes(view, spec, before?.spec);
  if (before === undefined) return;
  const homed = homedMounts({ ...before, spec }).map(({ source }) => source);
  const had = before.previousSpec?.task.container.mounts ?? [];
  for (const mount of spec.task.container.mounts) {
    const toBytes = sizedOptionsOf(mount)?.capacityBytes ?? 0;
    const earlier = before.spec.task.container.mounts.filter(({ source }) => source === mount.source);
    const isRaised = earlier.length > 0 && earlier.every((m) => (sizedOptionsOf(m)?.capacityBytes ?? 0) < toBytes);
    if (!isRaised || homed.includes(mount.source) || storageKindOf(mount) !== "local") continue;
    if (had.some((m) => m.source === mount.source && sizedOptionsOf(m)?.capacityBytes === toBytes)) continue;
    const names = new VolumeNames(view, ({ id }) => (id === before.id ? [mount] : []));
    for (const node of view.nodes.all().filter((each) => meetsPlacement(each, spec.task.placement))) {
      const usersOf = names.on(node);
      for (const copy of view.volumes.byNode(node.id).filter(({ name }) => usersOf(name).length > 0)) {
        const bytes = copy.disk?.capacityBytes ?? 0;
        if (bytes === 0 || bytes >= toBytes || !isPrimary(copy) || rejectsMount(copy, mount)) continue;
        // A stack gives the size to all of a volume's services, and the one with the home grows it.
        if (ownersOf(view, copy.name).some(({ service }) => service.id !== before.id)) continue;
        throw preconditionError(
          `volume ${copy.name} on ${copy.hostname} cannot grow from ${printBytes(bytes)} to ${printBytes(toBytes)}, because no single replica or slot of service ${spec.name} is its writer: keep the size, or mount a new volume and copy the data`,
        );
      }
    }
  }
}

/** Nodes that are down, drained or excluded count, because replicas follow once they are available. */
function checkEnoughNodes(view: ReadTx, spec: NormalizedServiceSpec, before: NormalizedServiceSpec | undefined): void {
  if (spec.task.oneOff !== undefined) return;
  const volumeReplicasOf = (mount: Mount): number => sizedOptionsOf(mount)?.replicas ?? 1;
  const count = view.nodes.count();
  for (const mount of spec.task.container.mounts)
    if (volumeReplicasOf(mount) > Math.max(1, count, ...earlierVolumeMounts(mount, before).map(volumeReplicasOf)))
      throw preconditionError(
        `volume ${mount.source || mount.target} needs ${volumeReplicasOf(mount)} nodes for its replicas, but the cluster has ${count}: add nodes first, or lower the option replicas`,
      );
}
