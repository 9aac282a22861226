// Defines `volume backup`, `volume backups`, `volume restore` and `volume destination`.

import { type Command, Option } from "commander";
import { invalid } from "../../../../proto/base/errors.ts";
import type { Context } from "../../context.ts";
import { FORMAT_HELP } from "../../options.ts";
import { type BackupOptions, backUp } from "./backup.ts";
import { addDestinationCommands } from "./destination.ts";
import { addBackupFlags } from "./flags.ts";
import { type BackupListOptions, listBackups } from "./list.ts";
import { type TestOptions, addTestOptions, isTest, testRestore } from "./restore-test.ts";
import { restore } from "./restore.ts";
import { listSummaries } from "./summary.ts";
import { addConfirmOption } from "../../protected-stacks.ts";

const FOR_ONE_VOLUME = ["as", "at", "backup", "cancel", "node"];
const NOT_WITH_TRASH = ["all", "at", "backup", "cancel", "from", "node", "schedule", "stack", "test"];

export function addBackupCommands(command: Command, context: Context): void {
  addBackupFlags(command.command("backup"))
    .description("Back up a volume, now or on a schedule")
    .argument("[volume]")
    .addOption(new Option("--cluster-state", "Same as 'system backup'").hideHelp())
    .addOption(
      new Option("--node <string>", "Node whose copy to back up (default: the home)").conflicts([
        "schedule",
        "dismissAlerts",
      ]),
    )
    .option("--pre-command <command>", "Shell command to run in the volume's task before each scheduled backup")
    .option("--pre-command-service <string>", "Service that runs it (default: the one that writes to the volume)")
    .option("--pre-command-timeout <duration>", "Time after which it fails the backup (default 1h)")
    .action((name: string | undefined, options: BackupOptions) => backUp(context, name, options));

  command
    .command("backups")
    .description("List backups, or their schedules")
    .argument("[volume]")
    .addOption(new Option("--cluster-state", "Same as 'system backup --list'").hideHelp())
    .option("--from <string>", "Only list those of this destination")
    .option("--schedules", "List the schedules, with their last backup, next run and error")
    .addOption(
      new Option("--summary", "List every volume, with its last backup and test").conflicts([
        "schedules",
        "clusterState",
      ]),
    )
    .addOption(
      new Option("--tests", "List the restore tests, with their next run and error").conflicts([
        "schedules",
        "summary",
        "clusterState",
      ]),
    )
    .addOption(
      new Option("--details", "Also show each backup's series and schedule, and whether it is damaged").conflicts([
        "schedules",
        "summary",
        "tests",
      ]),
    )
    .option("--format <string>", FORMAT_HELP)
    .option("--no-trunc", "Do not truncate output")
    .option("-q, --quiet", "Only display backup IDs")
    .action((name: string | undefined, options: BackupListOptions) =>
      ((options.summary ?? options.tests) === true ? listSummaries : listBackups)(context, name, options),
    );

  const restoring = addConfirmOption(command.command("restore"), context)
    .description("Restore a volume from a backup or snapshot, or test a backup")
    .argument("[volume]")
    .addOption(new Option("--all", "Restore every volume that has a backup").conflicts(FOR_ONE_VOLUME))
    .addOption(new Option("--stack <string>", "Restore the volumes of this stack").conflicts(FOR_ONE_VOLUME))
    .addOption(
      new Option(
        "--at <time>",
        'Go back to the last snapshot or backup before this time (10m, 03:12, "yesterday 14:00") or to a snapshot ID; stops the tasks meanwhile',
      ).conflicts(["backup", "cancel", "test"]),
    )
    .option("--alone", "With --at or --trash, leave the other volumes that its services write to as they are")
    .option("--backup <string>", "ID of the backup (default: the newest)")
    .addOption(new Option("--trash <string>", 'ID from "trash ls" to restore instead').conflicts(NOT_WITH_TRASH))
    .option("--from <string>", "Backup destination (default: any)")
    .option("--as <string>", "Restore to a volume with this name")
    .option("--node <string>", "Node to restore on (default: the home, or one where its services can run)")
    .option("--overwrite", "Replace the volume's current data")
    .option("--stop", "Stop the tasks that use the volume, and start them again afterwards")
    .addOption(
      new Option("--cancel", "Cancel the restore that is in progress").conflicts([
        "backup",
        "from",
        "node",
        "overwrite",
        "stop",
      ]),
    )
    .option("-d, --detach", "Exit without waiting for the restore")
    .action(async (name: string | undefined, words: readonly string[], options: TestOptions) => {
      const given = { ...options, command: words };
      if (options.alone === true && (options.at ?? options.trash) === undefined)
        throw invalid("--alone needs --at or --trash");
      if (isTest(given)) return testRestore(context, name, given);
      if (name === undefined || options.trash === undefined) return restore(context, name, options);
      const { restoreTrashed } = await import("../../trash.ts");
      return restoreTrashed(context, { ...options, ref: options.trash, as: options.as ?? name, onlyVolume: true });
    });
  addTestOptions(restoring);

  addDestinationCommands(command.command("destination").description("Manage backup destinations"), context);
}
