// Restores a row of the trash. A stack has its own action, because it is restored by a deploy.

import { restoreFromTrash } from "../../../../client/operations/trash/restore.ts";
import { planStackRestore, restoreStack } from "../../../../client/operations/trash/restore-stack.ts";
import { malformed, text } from "../fields.ts";
import { confirm, draftOf } from "../stack/release.ts";
import { withoutState } from "../target.ts";
import { flags } from "../volume/common.ts";
import { type TrashHandler, readRow, restoreReporter, rowText } from "./common.ts";

export const TRASH_RESTORE: TrashHandler<"trash-restore"> = {
  writes: ["restoreTrash"],
  parse: (fields) => ({ kind: "trash-restore", id: text(fields["id"], "ID"), as: text(fields["as"], "name") }),
  read: withoutState,
  command: ({ as, id }) => ({ words: ["trash", "restore", ...flags({ as })], target: id }),
  plan: async ({ client }, { as, id }) => {
    const row = await readRow(client, id);
    if (row.kind === "stack") throw malformed();
    return { note: "Nothing is overwritten.", changes: [`+ ${rowText(row)}${as === "" ? "" : `, as ${as}`}`] };
  },
  run: async (context, { as, id }) => {
    await restoreFromTrash(context.client, { ref: id, as: as || undefined }, restoreReporter(context));
    return { kind: "done" };
  },
};

export const TRASH_RESTORE_STACK: TrashHandler<"trash-restore-stack"> = {
  writes: ["deployStack"],
  parse: (fields) => ({ kind: "trash-restore-stack", id: text(fields["id"], "ID") }),
  read: withoutState,
  command: ({ id }) => ({ words: ["trash", "restore"], target: id }),
  plan: async (context, { id }) => {
    const row = await readRow(context.client, id);
    if (row.kind !== "stack") throw malformed();
    const { dataChanges, question, steps } = await planStackRestore(context.client, row, restoreReporter(context));
    return {
      ...draftOf(row.name, { steps, dataChanges: [question, dataChanges].filter(Boolean).join("\n") || undefined }),
      note: "The volumes that were removed with the stack or after it are restored first.",
    };
  },
  run: async (context, { id }) => {
    await restoreStack(context.client, { row: await readRow(context.client, id), confirm }, restoreReporter(context));
    return { kind: "done" };
  },
};
