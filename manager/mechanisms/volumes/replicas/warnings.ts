// Warns about a size or replicas that a service requests and will not get, and about the pause of a conversion. Such a
// request is rejected when it is new (manager/lifecycle/services/volume-options.ts and volume-replicas.ts).

import { printBytes } from "../../../../proto/base/units.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import { plainVolumeWarning } from "../../../../proto/model/volume/replica-health.ts";
import { sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import { mountSourceForSlot } from "../../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { ownersOf } from "../backups/users.ts";
import { conversionsOf } from "../conversion/requests.ts";
import { isHome } from "../copies.ts";
import { whyExcluded } from "../placement/rule.ts";
import { requirementsOf } from "../requirements.ts";
import { type VolumeTask, homedMounts } from "../uses.ts";

export function sizedWarnings(view: ReadTx, service: NormalizedService, task: VolumeTask): readonly WarningText[] {
  const { name: serviceName, task: taskSpec } = service.spec;
  return taskSpec.container.mounts.flatMap((mount) => {
    const options = sizedOptionsOf(mount);
    if (options === undefined) return [];
    const name = mountSourceForSlot(mount, task);
    const required = requirementsOf(view, service, task).find((each) => each.name === name)?.copies;
    const copies = (required ?? view.volumes.byName(name).filter(({ stale }) => !stale)).filter(
      (copy) => copy.reported && !copy.missing && !awaitsActivation(copy),
    );
    const ofCopies = copies.flatMap((copy) => {
      const capacityBytes = copy.disk?.capacityBytes ?? 0;
      if (capacityBytes === 0)
        return conversionsOf(view, service).some((use) => use.copy.id === copy.id)
          ? asWarning(
              "volume-conversion",
              `volume ${name} on ${copy.hostname} will be converted to a size, which stops its tasks briefly`,
            )
          : plainVolumeWarning(copy);
      if (capacityBytes < options.capacityBytes && !homedMounts(service).includes(mount) && !isHome(copy))
        return [
          asWarning(
            "volume-keeps-size",
            `volume ${name} on ${copy.hostname} keeps its size of ${printBytes(capacityBytes)}: only a volume that a single replica or slot writes to can grow`,
          ),
        ];
      if (capacityBytes <= options.capacityBytes || options.growthLimitBytes !== undefined) return [];
      return [
        asWarning(
          "volume-keeps-size",
          `volume ${name} keeps its size of ${printBytes(capacityBytes)}: a volume can only grow`,
        ),
      ];
    });
    const isGuest = (mount.readOnly || isJob(service.spec)) && !homedMounts(service).includes(mount);
    if (options.replicas === 1 || (isGuest && (mount.readOnly || ownersOf(view, name).length > 0))) return ofCopies;
    if (!homedMounts(service).includes(mount))
      return [
        ...ofCopies,
        asWarning(
          "volume-options-not-applied",
          `service ${serviceName} gets no replicas of volume ${mount.source || mount.target}: they need a named volume of a single-replica service, or {{.Task.Slot}} in the name`,
        ),
      ];
    const unreplicated = homedMounts(service).find((other) => (sizedOptionsOf(other)?.replicas ?? 1) === 1);
    if (unreplicated !== undefined)
      return [
        ...ofCopies,
        asWarning(
          "too-few-replicas",
          `service ${serviceName} cannot fail over unless all its volumes have replicas: add the options size and replicas to volume ${unreplicated.source}`,
        ),
      ];
    const rule = { name, users: [{ service, slot: task.slot }], inherited: [] };
    const count = view.nodes.all().filter((node) => whyExcluded(view, rule, node) === undefined).length;
    if (count >= options.replicas) return ofCopies;
    return [
      ...ofCopies,
      asWarning(
        "too-few-replicas",
        `volume ${mount.source} needs ${options.replicas} nodes for its replicas, but service ${serviceName} can run on ${count} with btrfs: add nodes, or relax its constraints`,
      ),
    ];
  });
}
