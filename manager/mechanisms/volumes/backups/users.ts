// Finds the services and tasks that use a volume with a given name.

import type { Mount } from "../../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../../../proto/model/task/state.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { dataNameOf, mountedBy } from "../../../../proto/model/volume/storage.ts";
import { liveServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isForeignTo } from "../admission.ts";
import { ANY_SLOT, joiningSlot } from "../names.ts";
import { homedMounts, nextTaskOf } from "../uses.ts";

export interface VolumeOwner {
  readonly service: NormalizedService;
  readonly mount: Mount;
  readonly slot: number;
}

/** The slot for which the mount names this volume, or 1 if it does for all. */
export function slotOfVolume(
  service: Pick<NormalizedService, "id" | "spec">,
  mount: Mount,
  name: string,
): number | undefined {
  const parts = dataNameOf(mount, nextTaskOf(service, Number(ANY_SLOT))).split(ANY_SLOT);
  if (parts.length > 1) return joiningSlot(name, parts);
  return parts[0] === name ? 1 : undefined;
}

/** The services that need a home for the volume, by name. */
export function ownersOf(tx: ReadTx, name: string): readonly VolumeOwner[] {
  return liveServices(tx)
    .flatMap((service) =>
      homedMounts(service).flatMap((mount) => {
        const slot = slotOfVolume(service, mount, name);
        return slot === undefined || isForeignTo(tx, service, name) ? [] : [{ service, mount, slot }];
      }),
    )
    .sort((a, b) => a.service.spec.name.localeCompare(b.service.spec.name));
}

/** Returns a function that says whether any service mounts a volume, even read-only. */
export function mountedVolumes(tx: ReadTx): (name: string) => boolean {
  const mounts = liveServices(tx).flatMap((service) =>
    service.spec.task.container.mounts.map((mount) => ({ service, mount })),
  );
  const names = new Set(mounts.map(({ mount }) => mount.source));
  const templates = mounts.filter(({ mount }) => isTemplate(mount.source));
  return (name) =>
    names.has(name) ||
    (tx.volumes.byName(name).some(({ stale }) => !stale) &&
      templates.some(({ mount, service }) => slotOfVolume(service, mount, name) !== undefined));
}

/** The tasks that have, or are about to have, a container on this copy. */
export function liveTasksOn(
  tx: ReadTx,
  { name, nodeId }: { readonly name: string; readonly nodeId: string },
): readonly NormalizedTask[] {
  return tx.tasks
    .byNode(nodeId)
    .filter(({ status }) => status.state >= TaskState.ASSIGNED && !isTerminal(status.state))
    .filter((task) => mountedBy(task).includes(name));
}
