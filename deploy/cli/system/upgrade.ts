// `tsswarm system upgrade`: upgrades every node, and shows, finishes or rolls back that upgrade.

import { type Command, Option } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import { MaintenanceStep_State } from "../../../proto/gen/maintenance.ts";
import { type StepProgress, endMaintenance, followMaintenance } from "../../client/operations/maintenance/follow.ts";
import {
  type UpgradeProgress,
  type UpgradeRequest,
  startUpgrade,
} from "../../client/operations/maintenance/upgrade.ts";
import { type Context, print } from "../context.ts";
import { collect } from "../options.ts";
import { printing } from "../progress.ts";
import { backupAction } from "./backup.ts";
import { printStatus, printStep, printSummary } from "./maintenance-view.ts";

interface Flags {
  readonly previous?: readonly string[];
  readonly backup?: string | false;
  readonly backupTo?: string;
  readonly passphraseFile?: string;
  readonly monitor?: number;
  readonly timeout?: number;
  readonly finishAfter?: number;
  readonly force?: boolean;
  readonly plan?: boolean;
  readonly detach?: boolean;
  readonly status?: true;
  readonly format?: string;
  readonly rollback?: true;
  readonly finish?: true;
}

const MODES = ["status", "rollback", "finish"] as const;

export function addUpgrade(command: Command, context: Context): void {
  command
    .description("Upgrade all nodes one at a time, and roll back if one fails")
    .argument("[file...]", "The new package, in each format and architecture that the nodes use")
    .option("--previous <file>", "The installed package, for nodes that have no copy of it", collect)
    .option("--plan", "Check the cluster and show the order, without changing anything")
    .option("--backup <file>", "Back up the cluster's state to a new file instead of the backup destination")
    .option("--passphrase-file <file>", "Encrypt --backup with the passphrase in this file (required with it)")
    .addOption(new Option("--backup-to <string>", "The backup destination, if there are several").conflicts("backup"))
    .option("--no-backup", "Do not back up the cluster's state")
    .option("--monitor <duration>", "How long each node must stay healthy (default 1m)", parseTime)
    .option("--timeout <duration>", "When a node that is not confirmed goes back by itself (default 5m)", parseTime)
    .option("--finish-after <duration>", "When a successful upgrade is finished (default 24h)", parseTime)
    .option("--force", 'Upgrade even if "doctor --cluster" finds errors');
  for (const option of command.options) option.conflicts([...MODES]);
  command
    .option("-d, --detach", "Exit immediately instead of waiting for the nodes")
    .addOption(new Option("--status", "Show the current or latest upgrade").conflicts(["rollback", "finish"]))
    .addOption(new Option("--format <string>", "Format of --status").choices(["table", "json"]))
    .addOption(new Option("--rollback", "Return all nodes to their previous package").conflicts("finish"))
    .option("--finish", "Turn on the new release's features. This cannot be undone")
    .action((files: readonly string[], flags: Flags) => upgrade(context, files, flags));
}

/** The managers would take 0 for the default. */
function parseTime(text: string): number {
  const ms = parseDuration(text);
  if (ms <= 0) throw invalid("it must be longer than 0");
  return ms;
}

async function upgrade(context: Context, files: readonly string[], flags: Flags): Promise<void> {
  const { detach, finishAfter: finishAfterMs = 0, monitor: monitorMs = 0, timeout: timeoutMs = 0 } = flags;
  const how = MODES.find((mode) => flags[mode]);
  if (how !== undefined && files.length > 0) throw invalid(`--${how} takes no package`);
  if (how === "status") return printStatus(context, flags.format);
  if (flags.format !== undefined) throw invalid("--format needs --status");
  const onProgress = printing<StepProgress | UpgradeProgress>(context, (event) =>
    event.kind === "step" ? printStep(context, event) : print(context, event.message),
  );
  if (how !== undefined) {
    printSummary(context, await endMaintenance(context, { how, detach }, onProgress));
    return;
  }

  const request = { ...flags, files, times: { monitorMs, timeoutMs, finishAfterMs }, backup: backupOf(context, flags) };
  const started = await startUpgrade(context, request, onProgress);
  const steps = started.steps.filter(({ state }) => state !== MaintenanceStep_State.SKIPPED);
  const order = `${steps.map(({ nodeName }) => nodeName).join(", ")} to ${started.upgrade?.version ?? ""}`;
  if (flags.plan === true) {
    print(context, `Would upgrade ${order}, in this order.`);
    return;
  }
  print(context, `Upgrading ${order}. This continues if you disconnect: see "tsswarm system upgrade --status".`);
  if (detach !== true) printSummary(context, await followMaintenance(context, started, onProgress));
}

function backupOf(context: Context, { backup, backupTo, passphraseFile }: Flags): Required<UpgradeRequest>["backup"] {
  if (backup === "-") throw invalid("--backup must be a file");
  if (typeof backup === "string") return backupAction(context, { output: backup, passphraseFile });
  if (passphraseFile !== undefined) throw invalid("--passphrase-file needs --backup");
  return backup === false ? () => Promise.resolve({ isComplete: true }) : { to: backupTo };
}
