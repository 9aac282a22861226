// `volume destination`: adds, lists, updates and removes backup destinations.

import type { Command } from "commander";
import type { BackupDestinationRequest, ListedBackupDestination } from "../../../../proto/gen/backup-control.ts";
import { BACKUP_CREDENTIAL } from "../../../../proto/base/size-limits.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { checkScheduleOf } from "../../../../proto/model/volume/damage.ts";
import { LONG_TIMEOUT_MS } from "../../../../proto/rpc/limits.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { type Context, print, warn, warnAll } from "../../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../../format/list.ts";
import { FORMAT_HELP } from "../../options.ts";
import { forEachRef } from "../../refs.ts";
import { readPassphrase } from "../../system/passphrase.ts";
import { type LocationOptions, addLocationFlags, readRepository } from "./location.ts";
import { addHousekeepingCommands } from "./housekeeping.ts";

const COLUMNS: Columns = [
  ["NAME", "Name"],
  ["REPOSITORY", "Repository"],
  ["SCHEDULES", "Schedules"],
  ["ERROR", "Error"],
];
const PASSPHRASE_HELP = "Read the repository's passphrase from this file, or - for STDIN";

export function addDestinationCommands(command: Command, context: Context): void {
  const call = { signal: context.signal, timeoutMs: LONG_TIMEOUT_MS };

  addLocationFlags(command.command("add"))
    .description("Add a bucket, SFTP server or directory for backups, and create or open its repository")
    .argument("<name>")
    .argument("<location>", "s3://BUCKET/PREFIX, sftp://USER@HOST[:PORT]/PATH, or the absolute path of a directory")
    .requiredOption("--passphrase-file <file>", PASSPHRASE_HELP)
    .action(async (name: string, location: string, options: LocationOptions) => {
      const request = await requestOf(context, { name, location }, options);
      const { warnings } = await (await context.control()).addBackupDestination(request, call);
      print(context, name);
      warn(
        context,
        asWarning(
          "keep-passphrase",
          "Keep the passphrase outside this cluster: without it, the backups cannot be read once the cluster is lost.",
        ),
      );
      warnAll(context, warnings);
    });

  command
    .command("ls")
    .alias("list")
    .description("List backup destinations")
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display names")
    .action(async (options: ListOptions) => {
      const control = await context.control();
      const { destinations } = await collectPages(control.listBackupDestinations({}, { signal: context.signal }));
      printList(context, { rows: destinations.map(rowOf), columns: COLUMNS, id: "Name" }, options);
    });

  addLocationFlags(command.command("update"))
    .description("Change the credentials of a backup destination, and check that they work")
    .argument("<name>")
    .argument("[location]", "The new location of the same repository")
    .option("--passphrase-file <file>", PASSPHRASE_HELP)
    .action(async (name: string, location: string | undefined, options: LocationOptions) => {
      const request = await requestOf(context, { name, location }, options);
      const { warnings } = await (await context.control()).updateBackupDestination(request, call);
      print(context, name);
      warnAll(context, warnings);
    });

  command
    .command("rm")
    .alias("remove")
    .description("Remove one or more backup destinations. Their backups are not deleted.")
    .argument("<name...>")
    .action(async (names: readonly string[]) => {
      const control = await context.control();
      await forEachRef(context, names, async (ref) => {
        const { warnings } = await control.removeBackupDestination({ ref }, call);
        print(context, ref);
        warnAll(context, warnings);
      });
    });

  addHousekeepingCommands(command, context);
}

async function requestOf(
  context: Context,
  { location, name }: { readonly name: string; readonly location: string | undefined },
  options: LocationOptions,
): Promise<BackupDestinationRequest> {
  const repository = await readRepository(context, location, options);
  return { name, repository, passphrase: await readPassphrase(context, options.passphraseFile, BACKUP_CREDENTIAL) };
}

function rowOf({ destination, error, scheduled }: ListedBackupDestination): Row {
  const { accessKeyId = "", region = "", url = "" } = destination?.repository ?? {};
  const { cron, readPercent } = checkScheduleOf(destination ?? {});
  return {
    AccessKeyID: accessKeyId,
    CheckedAt: destination?.checkedAtMs === undefined ? "" : new Date(destination.checkedAtMs).toISOString(),
    CheckReadData: `${readPercent}%`,
    CheckSchedule: cron === "" ? "none" : cron,
    Error: error,
    Name: destination?.name ?? "",
    Region: region,
    Repository: url,
    Schedules: String(scheduled),
  };
}
