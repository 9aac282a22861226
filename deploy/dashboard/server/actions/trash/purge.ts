// Deletes a row of the trash for good.

import { shortTrashId } from "../../../../../proto/model/trash.ts";
import { trashSubject } from "../../../../client/describe/trash.ts";
import { purgeTrash } from "../../../../client/operations/trash/purge.ts";
import { text } from "../fields.ts";
import { confirm } from "../stack/release.ts";
import { withoutState } from "../target.ts";
import { type TrashHandler, readRow, rowText } from "./common.ts";

export const TRASH_PURGE: TrashHandler<"trash-purge"> = {
  writes: ["purgeTrash"],
  parse: (fields) => ({ kind: "trash-purge", id: text(fields["id"], "ID") }),
  read: withoutState,
  command: ({ id }) => ({ words: ["trash", "purge"], target: id }),
  plan: async ({ client }, { id }) => {
    const row = await readRow(client, id);
    return {
      changes: [`- ${rowText(row)}`],
      loss: { name: row.name || shortTrashId(id), text: `This deletes ${trashSubject(row)} for good.` },
      dependsOn: row.itemIds,
    };
  },
  run: async ({ client, print }, { id }) => {
    await purgeTrash(client, { refs: [id], confirm }, (event) =>
      print(event.kind === "warning" ? event.message : `Purged ${trashSubject(event.row)}.`),
    );
    return { kind: "done" };
  },
};
