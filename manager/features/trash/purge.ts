// `trash purge`: marks items, whose owners then delete them.

import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import type { PurgeTrashRequest, PurgeTrashResponse } from "../../../proto/gen/trash-control.ts";
import { PURGE_ITEMS_MAX } from "../../../proto/model/trash.ts";
import { isVolumeItem, restoreFrom } from "../../mechanisms/trash/items.ts";
import { hostOf } from "../../mechanisms/volumes/copies.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { isReachable } from "./rows.ts";

export function purgeTrash(tx: WriteTx, { itemIds }: PurgeTrashRequest): PurgeTrashResponse {
  if (itemIds.length > PURGE_ITEMS_MAX) throw invalid(`a call can purge at most ${PURGE_ITEMS_MAX} items`);
  for (const id of itemIds) {
    const item = tx.trashItems.get(id);
    if (item === undefined || item.isPurging) continue;
    if (isVolumeItem(item) && restoreFrom(tx, item) !== undefined)
      throw preconditionError(`volume ${item.name} is being restored from the trash: try again when that has ended`);
    // The node would delete it when it returns, long after the command has failed.
    if (isVolumeItem(item) && !isReachable(tx, item))
      throw preconditionError(
        `volume ${item.name} is in the trash of node ${hostOf(tx, item.content.value)}, which is down: try again when it is back or removed`,
      );
    tx.trashItems.update({ ...item, isPurging: true });
  }
  return { skippedIds: itemIds.filter((id) => tx.trashItems.get(id) === undefined) };
}
