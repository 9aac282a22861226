// A mount can give just the name of a volume that was created on a file server or with a plugin. A node that cannot
// reach that volume would create an empty local one instead, so this finds the nodes that can. Read-only.

import type { NormalizedService, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isHostPath } from "../../../proto/model/volume/host-path.ts";
import { storageKindOf } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { copyId, copyOn } from "./copies.ts";
import { onOwnExport } from "./host-paths/exports.ts";
import { type VolumeTask, hasStarted, mountsNamed } from "./uses.ts";

/** Returns a copy for each node that reaches the volume's files, or none if the task is not tied to such a volume. */
export function externalCopiesFor(
  tx: ReadTx,
  { service, task }: { readonly service: NormalizedService; readonly task: VolumeTask },
  name: string,
): readonly NormalizedVolumeCopy[] {
  const found = tx.volumes.byName(name).filter(({ driver, fileExport }) => (driver ?? fileExport) !== undefined);
  if (found.length === 0 || isHostPath(name)) return [];
  const mounts = mountsNamed(service, task, name);
  if (
    mounts.some(
      (each) => storageKindOf(each) !== "local" || each.volumePerNode === true || each.volumeStack !== undefined,
    )
  )
    return [];
  // As on the nodes, a stack's own volume without a driver is local.
  const mayBeOnPlugin = mounts.every((each) => each.volumeDriver === "" && !(STACK_LABEL in each.volumeLabels));
  const known = found.filter(({ driver, shared }) => shared && (driver === undefined || mayBeOnPlugin));
  const withPlugin = tx.nodes
    .all()
    .filter(({ id }) => tx.volumes.get(copyId({ name, nodeId: id })) === undefined)
    .filter(({ description }) =>
      known.some(({ driver = "" }) => description.volumeSupport?.drivers.includes(driver) === true),
    )
    .map((node) => ({ ...copyOn(tx, node, name), shared: true }));
  const copies = [...onOwnExport(tx, service, known), ...withPlugin];
  // If the constraints exclude every node with the external volume, the service probably means another volume with the
  // same name. It is then tied to the external one only if one of its tasks has already used that.
  const isUsed = ({ nodeId }: NormalizedVolumeCopy): boolean => {
    const node = tx.nodes.get(nodeId);
    if (node !== undefined && meetsPlacement(node, service.spec.task.placement)) return true;
    return tx.tasks
      .byNode(nodeId)
      .some(
        (each) =>
          each.serviceId === service.id &&
          hasStarted(each) &&
          each.spec.container.mounts.some(({ source }) => source === name),
      );
  };
  return copies.some(isUsed) ? copies.sort((a, b) => (a.id < b.id ? -1 : 1)) : [];
}
