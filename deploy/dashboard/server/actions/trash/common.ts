// What the actions on a row of the trash share.

import { notFound } from "../../../../../proto/base/errors.ts";
import { printUtc } from "../../../../../proto/base/timestamp.ts";
import type { TrashRow } from "../../../../../proto/gen/trash-control.ts";
import { trashSubject } from "../../../../client/describe/trash.ts";
import type { OnProgress, OperationClient } from "../../../../client/operation.ts";
import type { TrashRestoreProgress } from "../../../../client/operations/trash/restore.ts";
import { listTrash } from "../../../../client/queries/trash.ts";
import type { TrashAction } from "../../../api/trash.ts";
import type { ActionContext, ActionHandler } from "../handler.ts";
import { reporter } from "../stack/progress.ts";
import { jobReporter } from "../volume/common.ts";

export type TrashHandler<Kind> = ActionHandler<Extract<TrashAction, { readonly kind: Kind }>>;

/** Only a full ID is accepted, because a name may select other rows than the one that was confirmed. */
export async function readRow(client: OperationClient, id: string): Promise<TrashRow> {
  const row = (await listTrash(client, { ref: id })).find((each) => each.id === id);
  if (row === undefined) throw notFound("the trash has no item with this ID: reload the page");
  return row;
}

export function rowText(row: TrashRow): string {
  return `${trashSubject(row)}, removed ${printUtc(row.removedAtMs)}`;
}

export function restoreReporter(context: ActionContext): OnProgress<TrashRestoreProgress> {
  const [showJob, showDeploy] = [jobReporter(context), reporter(context)];
  return (event) => {
    if (event.kind === "deploy") showDeploy(event.event);
    else if (event.kind === "restored")
      context.print(`Restored volume ${event.restore.volume} on ${event.restore.hostname}.`);
    else if (event.kind === "job" || event.kind === "warning") showJob(event);
  };
}
