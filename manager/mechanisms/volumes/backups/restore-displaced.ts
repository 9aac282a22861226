// A volume returns from the trash on the node that has it, wherever its name is in use by then. The copies that it
// displaces on other nodes go to the trash there, instead of staying as stale copies that nobody asked for.

import { Remover } from "../../../../proto/gen/trashed-volumes.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import type { NormalizedVolumeRestore } from "../../../../proto/model/volume/objects.ts";
import { isFromTrash } from "../../../../proto/model/volume/restore-source.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { lacksTrash } from "../../trash/nodes.ts";
import { isHome } from "../copies.ts";
import { groupOf } from "./restores.ts";
import { currentCopies } from "./source.ts";

/** Call it before the homes move. */
export function displacedCopies(tx: ReadTx, restore: NormalizedVolumeRestore): readonly NormalizedVolumeCopy[] {
  const { overwrite, services, volume } = restore;
  if (!overwrite || !isFromTrash(restore)) return [];
  const targets = groupOf(tx, restore).flatMap((each) => (each.volume === volume ? each.nodeId : []));
  // Without a home, each node's copy may belong to the task there.
  const isGivenUp = (copy: NormalizedVolumeCopy): boolean =>
    isHome(copy) ? copy.homeOf.some((name) => services.includes(name)) : tx.services.byVolume(volume).length === 0;
  return currentCopies(tx, volume).filter(
    (copy) => copy.reported && !targets.includes(copy.nodeId) && !lacksTrash(tx, copy.nodeId) && isGivenUp(copy),
  );
}

/** The deletion pass then has their nodes remove them, and the nodes check their labels. */
export function markDisplaced(
  tx: WriteTx,
  restore: NormalizedVolumeRestore,
  copies: readonly NormalizedVolumeCopy[],
): void {
  const markedRemoval = {
    remover: Remover.create({ ...removerOf(restore), removalId: restore.groupId || restore.id }),
    skipsTrash: false,
  };
  for (const copy of copies.flatMap(({ id }) => tx.volumes.get(id) ?? []))
    tx.volumes.update({ ...copy, expiryId: restore.id, markedRemoval, stale: true, homeOf: [], inConflict: false });
}

/** The group's ID lets a later restore bring back together what the group displaced. */
export function removerOf({ author = "", byDeployer = false, groupId }: NormalizedVolumeRestore): Remover {
  return Remover.create({ author, isDeployer: byDeployer, removalId: groupId });
}
