// `volume snapshots`: lists the snapshots of a volume, or deletes a kept one on this node.

import type { Command } from "commander";
import type { HistorySnapshot } from "../../../proto/gen/volume-history.ts";
import { printStateTime } from "../../../proto/model/volume/time.ts";
import { listSnapshots } from "../../client/queries/volume-snapshots.ts";
import { type Context, print, warnAll } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { FORMAT_HELP } from "../options.ts";

const COLUMNS: Columns = [
  ["ID", "ID"],
  ["KIND", "Kind"],
  ["CREATED AT", "CreatedAt"],
  ["NODE", "Node"],
  ["PATH", "Path"],
];

export function addSnapshotsCommand(command: Command, context: Context): void {
  const { signal } = context;
  command
    .command("snapshots")
    .description("List the snapshots of a volume with a size")
    .argument("<volume>")
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display snapshot IDs")
    .option("--rm <string>", "Move the kept snapshot with this ID on this node to the trash")
    .action(async (name: string, options: ListOptions & { readonly rm?: string }) => {
      if (options.rm === undefined) {
        const { snapshots, warnings } = await listSnapshots(context, name);
        printList(context, { rows: snapshots.map(rowOf), columns: COLUMNS, id: "ID" }, options);
        warnAll(context, warnings);
      } else {
        await (await context.local()).removeVolumeSnapshot({ name, id: options.rm }, { signal });
        print(context, options.rm);
      }
    });
}

function rowOf({ createdAtMs, hostname, id, kind, path }: HistorySnapshot): Row {
  return { ID: id, Kind: kind, CreatedAt: printStateTime(createdAtMs), Node: hostname, Path: path };
}
