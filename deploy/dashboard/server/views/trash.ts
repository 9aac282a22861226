// Serves the rows of the trash.

import type { TrashRow } from "../../../../proto/gen/trash-control.ts";
import { shortTrashId } from "../../../../proto/model/trash.ts";
import { trashNodes, trashSubject } from "../../../client/describe/trash.ts";
import { listTrash } from "../../../client/queries/trash.ts";
import type { TrashViews, TrashedRow } from "../../api/trash.ts";
import type { ViewHandlers } from "../handlers.ts";

const ROWS_MAX = 1_000;

export const TRASH_VIEWS: ViewHandlers<TrashViews> = {
  trash: {
    throttleMs: 2_000,
    // The snapshot lacks the trash's items, so their changes cause no load.
    everyMs: 5_000,
    load: async ({ control, signal }) => {
      const all = await listTrash({ control: () => Promise.resolve(control), signal });
      return { rows: all.slice(0, ROWS_MAX).map(trashedRow), total: all.length };
    },
  },
};

function trashedRow(row: TrashRow): TrashedRow {
  const { author, error, expiresAtMs, id, isPurging, kind, name, removedAtMs, sizeBytes, stack } = row;
  return {
    id,
    shortId: shortTrashId(id),
    name,
    kind,
    subject: trashSubject(row),
    stack,
    ...(sizeBytes !== undefined && { sizeBytes }),
    removedAtMs,
    author,
    expiresAtMs,
    isPurging,
    nodes: trashNodes(row),
    error,
  };
}
