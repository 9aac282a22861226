// The flags that `volume backup` and `system backup` share: the destination, the schedule and its retention.

import { type Command, Option } from "commander";
import { KEEP_MAX, KEEP_RULES } from "../../../../proto/model/volume/backup-schedule.ts";
import { parseIntegerFlag } from "../../options.ts";

const PERIODS = { hourly: "hours", daily: "days", weekly: "weeks", monthly: "months", yearly: "years" };

export function addBackupFlags(command: Command): Command {
  command
    .option("--to <string>", "Backup destination (default: the only one)")
    .option("--schedule <string>", "Back up on this cron schedule instead of now; 'none' removes the schedule")
    .option("--schedule-time-zone <string>", "IANA time zone of the schedule and its retention (default UTC)")
    .addOption(
      new Option("--dismiss-alerts", "Accept a new series or an ended schedule, instead of backing up").conflicts([
        "schedule",
        "detach",
      ]),
    )
    .addOption(new Option("-d, --detach", "Exit without waiting for the backup").conflicts("schedule"))
    .option("-q, --quiet", "Only display the backup's ID")
    .option("-y, --yes", "Do not ask before a schedule keeps fewer backups");
  for (const rule of KEEP_RULES) {
    const what =
      rule === "last" ? "this many of the newest backups" : `one backup for each of this many ${PERIODS[rule]}`;
    command.option(`--keep-${rule} <uint>`, `With --schedule, keep ${what}`, (text) =>
      parseIntegerFlag(text, { flag: `--keep-${rule}`, min: 1, max: KEEP_MAX }),
    );
  }
  return command;
}
