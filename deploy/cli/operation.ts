// `tsswarm operation ls`, `wait` and `cancel`.

import type { Command } from "commander";
import { ago } from "../../proto/base/units.ts";
import { operationLine, subjectsText } from "../client/describe/operation.ts";
import type { OnProgress } from "../client/operation.ts";
import { cancelOperation } from "../client/operations/operation/cancel.ts";
import type { OperationProgress } from "../client/operations/operation/follow.ts";
import { waitForOperations } from "../client/operations/operation/wait.ts";
import { listOperations } from "../client/queries/operations.ts";
import { type Context, inform, print } from "./context.ts";
import { ellipsis } from "./format/ellipsis.ts";
import { type Columns, type ListOptions, printList } from "./format/list.ts";
import { FORMAT_HELP, collectFilter, filtersOf } from "./options.ts";
import { printing } from "./progress.ts";

const SUBJECTS_WIDTH = 40;
const WAITING_WIDTH = 60;

export function addOperation(command: Command, context: Context): void {
  command
    .command("ls")
    .alias("list")
    .description("List the running operations")
    .option("-f, --filter <filter>", "Provide filter values (id, kind, node, service, stack, volume)", collectFilter)
    .option("--format <string>", FORMAT_HELP)
    .option("--no-trunc", "Do not truncate output")
    .option("-q, --quiet", "Only display IDs")
    .action((options: ListOptions & { readonly trunc: boolean }) => list(context, options));

  command
    .command("wait")
    .description("Wait until operations end, or until none runs. Fails unless all succeed")
    .argument("[operation...]")
    .option("-q, --quiet", "Suppress progress output")
    .action((refs: readonly string[], { quiet }: { readonly quiet?: boolean }) =>
      waitForOperations(context, { refs }, quiet === true ? printing(context) : progress(context)),
    );

  command
    .command("cancel")
    .description("Cancel an operation, and wait until it has stopped")
    .argument("<operation>")
    .option("-d, --detach", "Exit immediately instead of waiting for the operation to stop")
    .action(async (ref: string, { detach }: { readonly detach?: boolean }) => {
      print(context, await cancelOperation(context, { ref, detach }, progress(context)));
    });
}

async function list(context: Context, options: ListOptions & { readonly trunc: boolean }): Promise<void> {
  const operations = await listOperations(context, { filters: filtersOf(options.filter) });
  const rows = operations.map((operation) => ({
    ID: operation.id,
    Kind: operation.kind,
    Subjects: subjectsText(operation),
    Author: operation.author,
    Started: operation.startedAtMs === 0 ? "" : ago(operation.startedAtMs, context.now()),
    WaitingFor: operation.waiting,
    Summary: operation.summary,
    Cancellable: operation.cancellable,
  }));
  const fit = (text: unknown, width: number): string => ellipsis(String(text), options.trunc ? width : Infinity);
  const columns: Columns = [
    ["ID", "ID"],
    ["KIND", "Kind"],
    ["SUBJECTS", "Subjects", (row) => fit(row["Subjects"], SUBJECTS_WIDTH)],
    ["AUTHOR", "Author"],
    ["STARTED", "Started"],
    ["WAITING FOR", "WaitingFor", (row) => fit(row["WaitingFor"], WAITING_WIDTH)],
  ];
  printList(context, { rows, columns, id: "ID" }, options);
}

function progress(context: Context): OnProgress<OperationProgress> {
  return printing(context, ({ operation }) => inform(context, operationLine(operation)));
}
