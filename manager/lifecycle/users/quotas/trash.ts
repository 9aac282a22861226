// What a deployer's volumes in the trash count toward their limit. A volume counts the same before its removal, in the
// trash and during its restore, so neither step can exceed the limit.

import { sum } from "../../../../proto/base/arrays.ts";
import { Remover_Role as Role } from "../../../../proto/gen/trashed-volumes.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import { type VolumeItem, isVolumeItem, restoreFrom } from "../../../mechanisms/trash/items.ts";
import { isRestoringVolume } from "../../../mechanisms/volumes/backups/restores.ts";
import type { QuotaScope } from "./scope.ts";
import type { Demand } from "./volume-usage.ts";

/** Excludes the items that are being restored. */
export function trashBytes(scope: QuotaScope): number {
  const { view } = scope;
  const isReturning = (item: VolumeItem): boolean => {
    const restore = restoreFrom(view, item) ?? view.volumeRestores.get(item.content.value.supersededBy);
    return restore !== undefined && isRestoringVolume(restore);
  };
  // A replaced snapshot is within its volume, and takes no space of its own.
  const bytesOf = ({ content: { value } }: VolumeItem): number => (value.sizeBytes === 0 ? 0 : value.capacityBytes);
  return sum(
    ownItems(scope)
      .filter((item) => !isReturning(item))
      .map(bytesOf),
  );
}

/** The volumes that the restores in progress will create from the trash. */
export function returningDemands(scope: QuotaScope): readonly Demand[] {
  const items = ownItems(scope);
  return items.flatMap((item) => {
    const restore = restoreFrom(scope.view, item);
    if (restore === undefined) return [];
    const { capacityBytes, nodeId } = item.content.value;
    const replicas = items.filter(
      ({ content: { value } }) => value.supersededBy === restore.id && value.remover?.role === Role.REPLICA,
    );
    return { name: restore.volume, capacityBytes, replicas: 1 + replicas.length, nodeIds: [nodeId], count: 1 };
  });
}

function ownItems({ user, view }: QuotaScope): readonly VolumeItem[] {
  return view.trashItems
    .all()
    .filter(isVolumeItem)
    .filter(({ content, isPurging, stack }) => !isPurging && content.value.capacityBytes > 0 && ownsStack(user, stack));
}
