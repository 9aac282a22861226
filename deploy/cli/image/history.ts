// `tsswarm image history`.

import type { Command } from "commander";
import { printUtc } from "../../../proto/base/timestamp.ts";
import { ago, printDecimalBytes } from "../../../proto/base/units.ts";
import type { ImageStep } from "../../../proto/gen/local.ts";
import type { Context } from "../context.ts";
import { ellipsis } from "../format/ellipsis.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { FORMAT_HELP, addUnsupportedFlags, addSwitch } from "../options.ts";
import { ONE_PLATFORM } from "./platform.ts";

interface HistoryOptions extends ListOptions {
  readonly human?: boolean;
  readonly trunc: boolean;
}

/** Earlier timestamps are placeholders. */
const EPOCH_MS = Date.UTC(2000, 0, 1);
const CREATED_BY_MAX = 45;

export function addHistory(command: Command, context: Context): void {
  command
    .description("Show the history of an image")
    .argument("<image>")
    .option("--format <string>", FORMAT_HELP)
    .option("--no-trunc", "Don't truncate output")
    .option("-q, --quiet", "Only show image IDs");
  addSwitch(command, { flag: "-H, --human", help: "Print sizes and dates in human readable format (default true)" });
  addUnsupportedFlags(command, { "--platform <string>": ONE_PLATFORM });
  command.action(async (ref: string, options: HistoryOptions) => {
    const { steps } = await (await context.local()).imageHistory({ ref }, { signal: context.signal });
    const isHuman = options.human !== false;
    const rows = steps.map((step) => rowOf(step, { now: context.now(), isHuman, truncate: options.trunc }));
    const columns: Columns = [
      ["IMAGE", "ID"],
      isHuman ? ["CREATED", "CreatedSince"] : ["CREATED AT", "CreatedAt"],
      ["CREATED BY", "CreatedBy"],
      ["SIZE", "Size"],
      ["COMMENT", "Comment"],
    ];
    printList(context, { rows, columns, id: "ID" }, options);
  });
}

function rowOf(
  { comment, createdAtMs, createdBy, imageId, sizeBytes }: ImageStep,
  view: { readonly now: number; readonly isHuman: boolean; readonly truncate: boolean },
): Row {
  const by = createdBy.replaceAll("\t", " ");
  const createdAt = printUtc(createdAtMs);
  const since = createdAtMs <= EPOCH_MS ? "" : ago(createdAtMs, view.now);
  return {
    ID: imageId === "" ? "<missing>" : view.truncate ? imageId.replace(/^sha256:/, "").slice(0, 12) : imageId,
    CreatedAt: createdAt,
    CreatedSince: view.isHuman ? since : createdAt,
    CreatedBy: view.truncate ? ellipsis(by, CREATED_BY_MAX) : by,
    Size: view.isHuman ? printDecimalBytes(sizeBytes) : String(sizeBytes),
    Comment: comment,
  };
}
