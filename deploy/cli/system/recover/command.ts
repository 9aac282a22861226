// `tsswarm system recover`: turns the flags into a request, and asks for confirmation.

import type { Command } from "commander";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { parseDuration } from "../../../../proto/base/units.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import { recoverCluster } from "../../../client/operations/system/recover.ts";
import { confirmed } from "../../confirm.ts";
import { type Context, print } from "../../context.ts";
import { collect, validatedBy } from "../../options.ts";
import { addLocationFlags } from "../../volume/backups/location.ts";
import { type SourceOptions, readSource } from "../restore-repository.ts";
import { printingRecovery } from "./print.ts";

interface Options extends SourceOptions {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly timeout: string;
  readonly skip?: readonly string[];
  readonly rehearse?: boolean;
  readonly force?: boolean;
  readonly detach?: boolean;
}

export function addRecover(command: Command, context: Context): void {
  command
    .description("Rebuild a cluster that has lost every node, with its images and volumes")
    .option("--from <location>", "The repository with the backups (not needed to continue a recovery)")
    .option("--passphrase-file <file>", "Read the repository's passphrase from a file")
    .option("--backup <string>", "ID of the backup of the cluster's state (default: the newest)")
    .option("--rehearse", "Recover a copy that leaves the running cluster and the repository alone")
    .option("--skip <list>", "Do not restore this volume, and let its tasks start with an empty one", collect)
    .option("-f, --force", "Do not prompt for confirmation")
    .option("-d, --detach", "Exit once nodes can join, instead of waiting for volumes and services")
    .option("--timeout <duration>", "Stop waiting after this long without progress", validatedBy(parseDuration), "1h")
    .option("--listen-addr <address>", "Listen address (format: ADDRESS[:PORT] or INTERFACE[:PORT])", "")
    .option("--advertise-addr <address>", "Advertised address (format: ADDRESS[:PORT] or INTERFACE[:PORT])", "");
  addLocationFlags(command).action((options: Options) => recover(context, options));
}

async function recover(context: Context, options: Options): Promise<void> {
  const { advertiseAddr, backup, detach, force, from, listenAddr, rehearse, skip, timeout } = options;
  const source = from === undefined ? { backupRef: backup } : await readSource(context, options);
  const request = {
    ...source,
    advertiseAddr,
    listenAddr,
    rehearse,
    skip,
    detach,
    timeoutMs: parseDuration(timeout),
    confirm: (question: WarningText) => (force === true ? Promise.resolve() : confirm(context, question)),
  };
  await recoverCluster(context, request, printingRecovery(context));
  if (detach !== true) print(context, "The recovery is complete.");
}

async function confirm(context: Context, question: WarningText): Promise<void> {
  if (context.stdin.isTTY !== true)
    throw preconditionError("nothing was changed, because there is no terminal to confirm this: add --force");
  if (!(await confirmed(context, question)))
    throw preconditionError("the recovery was declined, and nothing was changed");
}
