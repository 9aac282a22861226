// `volume snapshots`: lists the snapshots of a volume on this node, or deletes a kept one.

import type { Command } from "commander";
import { printUtc } from "../../../proto/base/timestamp.ts";
import type { VolumeSnapshot } from "../../../proto/gen/local.ts";
import { type Context, print } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { FORMAT_HELP } from "../options.ts";

const COLUMNS: Columns = [
  ["ID", "ID"],
  ["KIND", "Kind"],
  ["CREATED AT", "CreatedAt"],
  ["PATH", "Path"],
];

export function addSnapshotsCommand(command: Command, context: Context): void {
  const { signal } = context;
  command
    .command("snapshots")
    .description("List the snapshots of a volume with a size on this node")
    .argument("<volume>")
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display snapshot IDs")
    .option("--rm <string>", "Delete the kept snapshot with this ID")
    .action(async (name: string, options: ListOptions & { readonly rm?: string }) => {
      const local = await context.local();
      if (options.rm === undefined) {
        const { snapshots } = await local.listVolumeSnapshots({ name }, { signal });
        printList(context, { rows: snapshots.map(rowOf), columns: COLUMNS, id: "ID" }, options);
      } else {
        await local.removeVolumeSnapshot({ name, id: options.rm }, { signal });
        print(context, options.rm);
      }
    });
}

function rowOf({ createdAtMs, id, kind, path }: VolumeSnapshot): Row {
  return { ID: id, Kind: kind, CreatedAt: printUtc(createdAtMs), Path: path };
}
