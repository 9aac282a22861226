// `tsswarm trash ls`, `restore` and `purge`.

import type { Command } from "commander";
import { ago, humanDuration, printDecimalBytes } from "../../proto/base/units.ts";
import type { TrashRow } from "../../proto/gen/trash-control.ts";
import { shortTrashId } from "../../proto/model/trash.ts";
import { trashNodes, trashSubject } from "../client/describe/trash.ts";
import { purgeTrash } from "../client/operations/trash/purge.ts";
import { type TrashRestoreRequest, restoreFromTrash } from "../client/operations/trash/restore.ts";
import { listTrash } from "../client/queries/trash.ts";
import { confirmUnless } from "./confirm.ts";
import { type Context, print } from "./context.ts";
import { type Columns, type ListOptions, printList } from "./format/list.ts";
import { FORMAT_HELP, collectFilter, filtersOf } from "./options.ts";
import { printing } from "./progress.ts";
import { showDeployment } from "./stack/progress.ts";
import { restorePrinter } from "./volume/backups/restore.ts";

const COLUMNS: Columns = [
  ["ID", "ID"],
  ["NAME", "Name"],
  ["KIND", "Kind"],
  ["SIZE", "Size"],
  ["REMOVED", "Removed"],
  ["BY", "By"],
  ["EXPIRES", "Expires"],
  ["NODES", "Nodes"],
];

export function addTrash(command: Command, context: Context): void {
  command
    .command("ls")
    .alias("list")
    .description("List the stacks, volumes, backups and secrets that can be restored")
    .option("-f, --filter <filter>", "Provide filter values (id, kind, name, node, stack)", collectFilter)
    .option("--format <string>", FORMAT_HELP)
    .option("--no-trunc", "Do not truncate output")
    .option("-q, --quiet", "Only display IDs")
    .action((options: ListOptions & { readonly trunc: boolean }) => list(context, options));

  command
    .command("restore")
    .description("Restore a stack with its volumes, a volume, backups or a secret")
    .argument("<name>", "Its name or ID")
    .option("--as <string>", "Restore under this name")
    .option("-d, --detach", "Exit without waiting for the restore")
    .option("--no-rollback", "Leave a stack in place if one of its services fails")
    .option("-y, --yes", "Do not prompt for confirmation")
    .action(
      (ref: string, options: Pick<TrashRestoreRequest, "as" | "detach" | "rollback"> & { readonly yes?: boolean }) =>
        restoreTrashed(context, { ...options, ref, confirm: confirmUnless(context, options.yes) }),
    );

  command
    .command("purge")
    .description("Delete items for good, before they expire")
    .argument("[name...]", "Names or IDs. The name of a stack includes its volumes and backups")
    .option("-a, --all", "Purge everything")
    .option("-y, --yes", "Do not prompt for confirmation")
    .action((refs: readonly string[], { all, yes }: { readonly all?: boolean; readonly yes?: boolean }) =>
      purgeTrash(
        context,
        { refs, all, confirm: confirmUnless(context, yes) },
        printing(context, ({ row }) => print(context, `Purged ${trashSubject(row)}.`)),
      ),
    );
}

export function restoreTrashed(context: Context, request: TrashRestoreRequest): Promise<void> {
  const showVolume = restorePrinter(context);
  return showDeployment(context, async (showStack) => {
    const rows = await restoreFromTrash(context, request, (event) => {
      if (event.kind === "deploy") showStack(event.event);
      else if (event.kind !== "selected") showVolume(event);
      else
        for (const row of event.rows)
          print(
            context,
            `Restoring ${trashSubject(row)}, removed ${ago(row.removedAtMs, context.now()).toLowerCase()}.`,
          );
    });
    if (request.detach === true) return;
    for (const row of rows.filter(({ kind }) => kind !== "volume" && kind !== "replaced"))
      print(context, `Restored ${trashSubject({ ...row, name: request.as ?? row.name })}.`);
  });
}

async function list(context: Context, options: ListOptions & { readonly trunc: boolean }): Promise<void> {
  const listed = await listTrash(context, { filters: filtersOf(options.filter) });
  const now = context.now();
  const rows = listed.map((row) => ({
    ID: options.trunc ? shortTrashId(row.id) : row.id,
    Name: row.name || "(cluster state)",
    Kind: row.kind,
    Stack: row.stack,
    Size: row.sizeBytes === undefined ? "" : printDecimalBytes(row.sizeBytes),
    Removed: ago(row.removedAtMs, now),
    RemovedAt: new Date(row.removedAtMs).toISOString(),
    By: row.author,
    Expires: expiryText(row, now),
    ExpiresAt: new Date(row.expiresAtMs).toISOString(),
    Nodes: trashNodes(row).join(", "),
    Reachable: row.unreachableNodes.length === 0,
    Error: row.error,
  }));
  printList(context, { rows, columns: COLUMNS, id: "ID" }, options);
}

function expiryText({ expiresAtMs, isPurging }: TrashRow, now: number): string {
  return isPurging ? "purging" : `in ${humanDuration(expiresAtMs - now).toLowerCase()}`;
}
