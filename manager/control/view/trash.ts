// What viewers see of the trash.

import type { ListTrashResponse, TrashRow } from "../../../proto/gen/trash-control.ts";
import { type Mask, each, hiddenText, maskOf } from "./mask.ts";

export const listedTrash: Mask<ListTrashResponse> = maskOf<ListTrashResponse>()([], {
  rows: each(
    maskOf<TrashRow>()(
      [
        ...(["id", "name", "kind", "stack", "sizeBytes", "removedAtMs", "author", "expiresAtMs"] as const),
        ...(["isPurging", "nodes", "unreachableNodes", "itemIds"] as const),
      ],
      { error: hiddenText },
    ),
  ),
});
