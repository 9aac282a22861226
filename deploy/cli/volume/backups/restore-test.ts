// `volume restore --test`: runs a restore test and waits for it, cancels it, or stores a schedule.

import { type Command, Option } from "commander";
import { invalid } from "../../../../proto/base/errors.ts";
import { printUtc } from "../../../../proto/base/timestamp.ts";
import { parseDuration } from "../../../../proto/base/units.ts";
import type { RestoreTestRequest } from "../../../../proto/gen/restore-tests.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import { nodeRef } from "../../../client/operations/node/ref.ts";
import { runRestoreTest, testSubject } from "../../../client/operations/volume/restore.ts";
import { type Context, print, warnAll } from "../../context.ts";
import { jobPrinter } from "./progress.ts";
import type { RestoreOptions } from "./restore.ts";

export interface TestOptions extends RestoreOptions {
  readonly test?: boolean;
  readonly schedule?: string;
  readonly scheduleTimeZone?: string;
  readonly service?: string;
  readonly timeout?: number;
}

interface TestArguments extends TestOptions {
  readonly command: readonly string[];
}

export function addTestOptions(restore: Command): void {
  const options = [
    new Option("--test", "Restore to scratch space, run the command there if one is given, and clean up").conflicts([
      "as",
      "overwrite",
      "stop",
      "all",
      "stack",
    ]),
    new Option(
      "--service <string>",
      "With --test, service whose image runs the command (default: the only one)",
    ).conflicts("cancel"),
    new Option("--timeout <duration>", "With --test, time limit of the command (default 1h)")
      .argParser(timeoutOf)
      .conflicts("cancel"),
    new Option(
      "--schedule <string>",
      "With --test, test on this cron schedule instead of now; 'none' removes the schedule",
    ).conflicts(["backup", "node", "cancel", "detach"]),
    new Option("--schedule-time-zone <string>", "IANA time zone of the schedule (default UTC)"),
  ];
  // An argument named "command" would end the flags at the volume's name.
  restore.argument("[-- COMMAND...]");
  for (const option of options) restore.addOption(option);
}

/** Throws if only --test is missing, because a real restore would then take the place of the test. */
export function isTest({
  command,
  schedule,
  service,
  test = false,
  scheduleTimeZone: timeZone,
  timeout,
}: TestArguments): boolean {
  if (timeZone !== undefined && (schedule ?? "none") === "none")
    throw invalid("--schedule-time-zone needs a --schedule");
  const given = {
    "a command after the volume": command[0],
    "--schedule": schedule,
    "--service": service,
    "--timeout": timeout,
  };
  const [what] = Object.entries(given).find(([, value]) => value !== undefined) ?? [];
  if (!test && what !== undefined) throw invalid(`${what} needs --test`);
  return test;
}

export async function testRestore(context: Context, volume: string | undefined, options: TestArguments): Promise<void> {
  const {
    backup,
    cancel = false,
    command,
    from = "",
    schedule,
    service = "",
    scheduleTimeZone: timeZone = "",
    timeout = 0,
  } = options;
  if (volume === undefined) throw invalid("specify the volume to test");
  checkVolumeName(volume);
  // In the request, empty values mean the newest backup and no schedule.
  if (backup === "") throw invalid("--backup needs the ID of a backup");
  if (schedule === "") throw invalid("--schedule needs a cron expression, or 'none'");
  if (command.length > 0 && (cancel || schedule === "none"))
    throw invalid("--cancel and --schedule none take no command");
  if (cancel) {
    await (await context.control()).cancelRestoreTest({ ref: volume }, { signal: context.signal });
    print(context, `Cancelled the test of volume ${volume}.`);
    return;
  }
  const spec = { cron: schedule === "none" ? "" : (schedule ?? ""), timeZone, command, service, timeoutMs: timeout };
  const node = await nodeRef(context, options.node ?? "");
  const request = { volume, spec, destination: from, backupRef: backup ?? "", nodeRef: node };
  return schedule === undefined ? testNow(context, request, options) : setSchedule(context, request);
}

async function testNow(context: Context, request: RestoreTestRequest, { detach = false }: TestOptions): Promise<void> {
  const showJob = jobPrinter(context);
  const ended = await runRestoreTest(context, { ...request, detach }, (event) => {
    if (event.kind !== "accepted") showJob(event);
    else print(context, `Testing ${testSubject(request, event.run)} on ${event.run.hostname}.`);
  });
  if (detach) return;
  print(context, `The test of ${testSubject(request, ended)} passed.`);
  warnAll(context, ended.warnings);
}

async function setSchedule(context: Context, request: RestoreTestRequest): Promise<void> {
  const control = await context.control();
  const { destination, nextAtMs, warnings } = await control.scheduleRestoreTest(request, { signal: context.signal });
  const what = `tests of volume ${request.volume} from ${destination}`;
  const first = printUtc(nextAtMs);
  print(
    context,
    nextAtMs === 0 ? `Removed the schedule for ${what}.` : `Scheduled ${what}. The next one starts at ${first}.`,
  );
  warnAll(context, warnings);
}

function timeoutOf(text: string): number {
  const ms = Math.ceil(parseDuration(text));
  if (ms <= 0) throw invalid(`invalid --timeout "${text}": it must be positive`);
  return ms;
}
