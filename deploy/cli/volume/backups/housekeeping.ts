// `volume destination check`, `prune`, `rm-backup` and `unlock`.

import type { Command } from "commander";
import { errorText, invalid, isSwarmError, notFound } from "../../../../proto/base/errors.ts";
import { count } from "../../../../proto/base/text.ts";
import { printUtc } from "../../../../proto/base/timestamp.ts";
import type { MaintenanceProgress, MaintenanceRequest } from "../../../../proto/gen/backup-maintenance.ts";
import type { RepositoryDamage } from "../../../../proto/gen/backup-specs.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { damageText, packPath } from "../../../../proto/model/volume/damage.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { runHousekeeping } from "../../../client/operations/volume/backup.ts";
import { type Context, inform, print } from "../../context.ts";
import { parseIntegerFlag } from "../../options.ts";
import { jobPrinter } from "./progress.ts";
import { addConfirmOption } from "../../protected-stacks.ts";

const NAMES_HELP = "Destinations (default: all)";

interface Task {
  readonly action: MaintenanceRequest["action"];
  readonly report: (name: string, result: MaintenanceProgress) => string;
}

export function addHousekeepingCommands(command: Command, context: Context): void {
  command
    .command("check")
    .description("Verify the backups in a destination, now or on a schedule")
    .argument("[name...]", NAMES_HELP)
    .option("--read-data <uint>", "Percentage of the data to read (default: as scheduled, at first 10)", (text) =>
      parseIntegerFlag(text.replace(/%$/, ""), { flag: "--read-data", min: 0, max: 100 }),
    )
    .option("--schedule <string>", "Check on this cron schedule, in UTC, instead of now; 'none' turns checks off")
    .action((names: readonly string[], { readData, schedule }: { readData?: number; schedule?: string }) => {
      if (schedule === "") throw invalid("--schedule needs a cron expression, or 'none'");
      return runOnEach(context, names, {
        action: { $case: "check", value: { readPercent: readData, cron: schedule === "none" ? "" : schedule } },
        report: schedule === undefined ? checkReport : scheduleReport,
      });
    });

  command
    .command("prune")
    .description("Apply retention now, and free the space that no backup uses")
    .argument("[name...]", NAMES_HELP)
    .action((names: readonly string[]) =>
      runOnEach(context, names, {
        action: { $case: "prune", value: {} },
        report: (name, { removed }) =>
          `Removed ${count(removed, "expired backup")} from ${name}, and freed unused space.`,
      }),
    );

  addConfirmOption(command.command("rm-backup"), context)
    .description("Move one or more backups to the trash")
    .argument("<name>")
    .argument("<backup...>", "IDs of the backups")
    .option("-f, --force", "Remove even the last good backup of a series")
    .action((name: string, refs: readonly string[], { force = false }: { force?: boolean }) =>
      runOnEach(context, [name], {
        action: { $case: "remove", value: { refs, force } },
        report: (_name, { removed }) =>
          `Removed ${count(removed, "backup")}. "tsswarm trash ls" shows how long ${removed === 1 ? "it" : "they"} can be restored.`,
      }),
    );

  command
    .command("unlock")
    .description("Remove the locks that killed processes left in a destination")
    .argument("[name...]", NAMES_HELP)
    .option("-f, --force", "Also remove locks that are less than 30 minutes old")
    .action((names: readonly string[], { force = false }: { force?: boolean }) => {
      if (force && names.length === 0) throw invalid("--force needs the name of a destination");
      return runOnEach(context, names, {
        action: { $case: "unlock", value: { force } },
        report: (name, { removed }) => `Removed ${count(removed, "lock")} from ${name}.`,
      });
    });
}

/** A destination that fails does not stop the others. */
async function runOnEach(context: Context, names: readonly string[], { action, report }: Task): Promise<void> {
  for (const destination of names.length > 0 ? names : await allNames(context)) {
    try {
      const result = await runHousekeeping(context, { destination, action }, jobPrinter(context));
      print(context, report(destination, result));
      if (result.damage !== undefined) context.exit(1);
    } catch (error) {
      if (!isSwarmError(error) || context.signal.aborted || names.length === 1) throw error;
      inform(context, `Error response from daemon: destination ${destination}: ${errorText(error)}`);
      context.exit(1);
    }
  }
}

async function allNames(context: Context): Promise<readonly string[]> {
  const pages = (await context.control()).listBackupDestinations({}, { signal: context.signal });
  const names = (await collectPages(pages)).destinations.flatMap(({ destination }) => destination?.name ?? []);
  if (names.length > 0) return names;
  throw notFound('there is no backup destination: add one with "tsswarm volume destination add"');
}

function checkReport(name: string, { damage, readPercent }: MaintenanceProgress): string {
  if (damage === undefined) return `Found no damage in ${name}, after reading ${readPercent}% of its data.`;
  return [`Destination ${name}: ${damageText(damage)}.`, ...damageLines(name, damage)].join("\n");
}

function damageLines(name: string, { backupIds, packIds }: RepositoryDamage): readonly string[] {
  const again = `"tsswarm volume destination check ${name}"`;
  return [
    ...backupIds.map((id) => `Damaged backup: ${shortBackupId(id)}`),
    ...packIds.map((id) => `Corrupt file: ${packPath(id)}`),
    packIds.length > 0
      ? `Replace each corrupt file with a good version, or move it out of the repository. Then run ${again}.`
      : `Back up the affected volumes, which stores their data again and may repair older backups. Then run ${again}.`,
    `Remove backups that stay damaged with "tsswarm volume destination rm-backup ${name} ID" and "tsswarm trash purge".`,
  ];
}

function scheduleReport(name: string, { nextAtMs, readPercent }: MaintenanceProgress): string {
  if (nextAtMs === 0) return `Turned off the scheduled checks of ${name}.`;
  const first = printUtc(nextAtMs);
  return `Scheduled checks of ${name} that read ${readPercent}% of its data. The next one starts at ${first}.`;
}
