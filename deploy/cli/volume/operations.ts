// `tsswarm volume operations` and `tsswarm volume cancel`.

import type { Command } from "commander";
import { notFound } from "../../../proto/base/errors.ts";
import { ago } from "../../../proto/base/units.ts";
import { type Context, print } from "../context.ts";
import { type Columns, type ListOptions, printList } from "../format/list.ts";
import { FORMAT_HELP } from "../options.ts";

const COLUMNS: Columns = [
  ["VOLUME", "Volume"],
  ["OPERATION", "Operation"],
  ["NODE", "Node"],
  ["STARTED", "Started"],
];

export function addOperationCommands(command: Command, context: Context): void {
  const { signal } = context;

  command
    .command("operations")
    .description("List pending moves, failovers, restores, growths and conversions")
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display volume names")
    .action(async (options: ListOptions) => {
      const { operations } = await (await context.control()).listVolumeOperations({}, { signal });
      const rows = operations.map(({ hostname, kind, startedAtMs, volume }) => ({
        Node: hostname,
        Operation: kind,
        Started: ago(startedAtMs, context.now()),
        Volume: volume,
      }));
      printList(context, { rows, columns: COLUMNS, id: "Volume" }, options);
    });

  command
    .command("cancel")
    .description("Cancel a volume's pending move, failover, restore, growth or conversion")
    .argument("<volume>")
    .action(async (volume: string) => {
      const control = await context.control();
      const { operations } = await control.listVolumeOperations({}, { signal });
      const kinds = new Set(operations.filter((each) => each.volume === volume).map(({ kind }) => kind));
      if (kinds.size === 0)
        throw notFound(`volume ${volume} has no pending operation: "tsswarm volume operations" lists them`);
      for (const kind of kinds) {
        if (kind === "restore") await control.cancelVolumeRestore({ ref: volume }, { signal });
        else await control.cancelVolumeOperation({ kind, volume }, { signal });
        print(context, `Cancelled the ${kind} of volume ${volume}.`);
      }
    });
}
