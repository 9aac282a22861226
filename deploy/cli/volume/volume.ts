// `tsswarm volume`: manages this node's volumes. The cluster-wide commands are in cluster.ts.

import type { Command } from "commander";
import { invalid, notFound } from "../../../proto/base/errors.ts";
import { printDecimalBytes } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { Volume } from "../../../proto/gen/local.ts";
import { volumeJson } from "../../docker/json/volume.ts";
import { confirmed } from "../confirm.ts";
import { type Context, print } from "../context.ts";
import { inspectObjects } from "../inspect.ts";
import { type PruneOptions, FORMAT_HELP, collect, collectFilter, labelsOf } from "../options.ts";
import { addBackupCommands } from "./backups/commands.ts";
import { addHomeCommands } from "./cluster.ts";
import { addConvertCommand } from "./convert.ts";
import { addFailover } from "./failover.ts";
import { addListCommand } from "./list.ts";
import { addMoveCommand } from "./move.ts";
import { addOperationCommands } from "./operations.ts";
import { removeUnusedVolumes, volumePruneRequest } from "./prune.ts";
import { addRemoveCommand } from "./remove.ts";
import { addSnapshotsCommand } from "./snapshots.ts";

interface CreateOptions {
  readonly name?: string;
  readonly driver: string;
  readonly label?: readonly string[];
  readonly opt?: readonly string[];
}

export function addVolume(command: Command, context: Context): void {
  const { signal } = context;

  command
    .command("create")
    .description("Create a volume")
    .argument("[volume]")
    .option("--name <string>", "Specify volume name")
    .option("-d, --driver <string>", "Specify volume driver name", "local")
    .option("--label <list>", "Set metadata for a volume", collect)
    .option(
      "-o, --opt <map>",
      "Set driver specific options (size, replicas, replica-interval, or type, device, o)",
      collect,
    )
    .action((name: string | undefined, options: CreateOptions) => createVolume(context, name, options));

  addListCommand(command, context);

  command
    .command("inspect")
    .description("Display detailed information on one or more volumes")
    .argument("<volume...>")
    .option("-f, --format <string>", FORMAT_HELP)
    .action(async (refs: readonly string[], options: { format?: string }) => {
      const local = await context.local();
      await inspectObjects<Volume>(context, {
        refs,
        format: options.format,
        get: async (name) => {
          const { volume } = await local.inspectVolume({ name }, { signal });
          if (volume === undefined) throw notFound(`get ${name}: no such volume`);
          return volume;
        },
        json: volumeJson,
      });
    });

  addRemoveCommand(command, context);

  command
    .command("prune")
    .description("Remove unused local volumes")
    .option("-a, --all", "Remove all unused volumes, not just anonymous ones")
    .option("--filter <filter>", "Provide filter values (all, label, label!)", collectFilter)
    .option("-f, --force", "Do not prompt for confirmation")
    .action((options: PruneOptions) => pruneVolumes(context, options));

  addHomeCommands(command, context);
  addSnapshotsCommand(command, context);
  addConvertCommand(command, context);
  addFailover(command, context);
  addBackupCommands(command, context);
  addMoveCommand(command, context);
  addOperationCommands(command, context);
}

async function createVolume(context: Context, name: string | undefined, options: CreateOptions): Promise<void> {
  if (name !== undefined && options.name !== undefined)
    throw invalid("conflicting options: cannot specify a volume name through both --name and as a positional arg");
  const local = await context.local();
  const request = {
    name: name ?? options.name ?? "",
    driver: options.driver,
    labels: labelsOf(options.label),
    options: labelsOf(options.opt),
  };
  const { volume } = await local.createVolume(request, { signal: context.signal });
  print(context, volume?.name ?? "");
}

async function pruneVolumes(context: Context, options: PruneOptions): Promise<void> {
  const which = volumePruneRequest(options).all ? "all" : "anonymous";
  const warning = asWarning(
    "deletion-requested",
    `WARNING! This will remove ${which} local volumes not used by at least one container.`,
  );
  if (options.force !== true && !(await confirmed(context, warning))) return;
  print(context, `Total reclaimed space: ${printDecimalBytes(await removeUnusedVolumes(context, options), 4)}`);
}
