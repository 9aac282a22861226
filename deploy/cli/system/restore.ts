// `tsswarm system restore`: creates a cluster from a backup, lists the tasks that differ from it, and applies it.

import type { Command } from "commander";
import { SwarmError, invalid, preconditionError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { APPLY_COMMAND, STATUS_COMMAND } from "../../../proto/model/restore.ts";
import { retry } from "../../client/follow.ts";
import { restoreStatus, untilNodesReported, untilRestoreApplied } from "../../client/operations/system.ts";
import { type Context, print, warn } from "../context.ts";
import { unlockKeyText } from "../swarm/autolock.ts";
import { warnOfUnconfirmedUsers } from "../user/unconfirmed.ts";
import { addLocationFlags } from "../volume/backups/location.ts";
import { readBackup } from "./backup-file.ts";
import { readPassphrase, warnOfEmptySecrets } from "./backup-secrets.ts";
import { type SourceOptions, fetchBackup, listRepository, readSource } from "./restore-repository.ts";
import { printDifferences, warnOfLostSecrets, warnOfRoutes } from "./restore-status.ts";

const NOT_HELD = "No restore is waiting to be applied.";

interface Options extends SourceOptions {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly list?: true;
  readonly apply?: true;
  readonly status?: true;
}

export function addRestore(command: Command, context: Context): void {
  command
    .description("Restore a cluster from a backup, with this host as its only manager")
    .argument("[file]", "A file written by 'tsswarm system backup', or - for STDIN")
    .option("--listen-addr <address>", "Listen address (format: ADDRESS[:PORT] or INTERFACE[:PORT])", "")
    .option("--advertise-addr <address>", "Advertised address (format: ADDRESS[:PORT] or INTERFACE[:PORT])", "")
    .option("--passphrase-file <file>", "Read the passphrase of an encrypted backup from a file")
    .option("--apply", "Remove tasks that differ from the backup (without a file, apply an earlier restore)")
    .option("--status", "List tasks that differ from the restored backup")
    .option(
      "--from <location>",
      "Read the backup from a repository: s3://BUCKET/PREFIX, sftp://USER@HOST/PATH or an absolute path",
    )
    .option("--backup <string>", "With --from, the ID of the backup (default: the newest)")
    .option("--list", "With --from, only list the backups in the repository");
  addLocationFlags(command).action(async (file: string | undefined, options: Options) => {
    check(file, options);
    if (options.list === true) return listRepository(context, await readSource(context, options));
    if (file !== undefined || options.from !== undefined) return restore(context, file, options);
    if (options.apply === true) return apply(context);
    const status = await restoreStatus(context);
    if (status.held) printDifferences(context, status);
    else print(context, NOT_HELD);
    warnOfUnconfirmedUsers(context, status);
    warnOfRoutes(context, status);
  });
}

function check(file: string | undefined, options: Options): void {
  const { advertiseAddr, apply, from, list, listenAddr, passphraseFile, status } = options;
  if (from !== undefined) {
    if (file !== undefined || status === true) throw invalid("--from cannot be combined with a file or --status");
    if (list === true && (apply === true || options.backup !== undefined))
      throw invalid("--list only lists backups: use it without --apply and --backup");
    return;
  }
  const { accessKeyId, backup, caFile, endpoint, hostKey, region, secretAccessKeyFile, sshKeyFile } = options;
  if (
    [accessKeyId, backup, caFile, endpoint, hostKey, list, region, secretAccessKeyFile, sshKeyFile].some(
      (each) => each !== undefined,
    )
  )
    throw invalid("--list, --backup and the flags for S3 and SFTP need --from");
  if (status === true && (file !== undefined || apply === true))
    throw invalid("--status only lists differences: use it without a file and without --apply");
  if (file === "-" && passphraseFile === "-")
    throw invalid("backup and passphrase cannot both come from standard input: specify a file");
  if (file !== undefined) return;
  if (apply !== true && status !== true)
    throw invalid(`specify the backup file to restore, or use ${STATUS_COMMAND} or ${APPLY_COMMAND} after a restore`);
  if (advertiseAddr !== "" || listenAddr !== "" || passphraseFile !== undefined)
    throw invalid("--advertise-addr, --listen-addr and --passphrase-file need a backup file");
}

async function restore(context: Context, file: string | undefined, options: Options): Promise<void> {
  const { advertiseAddr, listenAddr } = options;
  const source = file ?? (await readSource(context, options));
  const isFile = typeof source === "string";
  const passphrase = isFile ? await readPassphrase(context, options.passphraseFile) : source.passphrase;
  const header = { advertiseAddr, listenAddr, passphrase, apply: options.apply === true };
  const { backup, missingImages } = isFile
    ? { backup: await readBackup(source, header, context.stdin), missingImages: [] }
    : await fetchBackup(context, source, header);
  const local = await context.local();
  const missing = [...missingImages];
  for await (const restored of local.restoreCluster(backup, { signal: context.signal })) {
    const { addr, missingFiles = "", nodeId, unlockKey = "" } = restored;
    if (missingFiles !== "") missing.push(`project files (${missingFiles}): "tsswarm up" sends them again`);
    print(context, `Swarm restored: current node (${nodeId}) is now its manager, at ${addr}.`);
    if (unlockKey !== "") print(context, unlockKeyText(unlockKey));
  }
  await retry(context, () => warnOfEmptySecrets(context));
  warnOfUnconfirmedUsers(context, await retry(context, () => restoreStatus(context)));
  const status = await untilNodesReported(context);
  if (header.apply) await retry(context, () => warnOfLostEncryption(context));
  else if (status.held) printDifferences(context, status);
  else print(context, "All nodes have reported, and no task differs from the backup.");
  warnOfRoutes(context, status);
  if (missing.length > 0) throw preconditionError(`the state is restored, but without ${missing.join(", ")}`);
}

async function apply(context: Context): Promise<void> {
  const before = await (await context.control()).applyRestore({}, { signal: context.signal });
  warnOfUnconfirmedUsers(context, before);
  if (!before.held) {
    print(context, NOT_HELD);
    warnOfRoutes(context, before);
    return;
  }
  warnOfLostSecrets(context, before);
  const { silent, status } = await untilRestoreApplied(context, before);
  warnOfRoutes(context, status);
  if (!status.held) {
    print(context, `The backup is applied: no ${silent.length > 0 ? "reported " : ""}task differs from it any more.`);
    if (silent.length > 0)
      warn(
        context,
        asWarning(
          "restore-silent-nodes",
          `WARNING: tasks may still run on nodes that have not reported: ${silent.join(", ")}. Stop those nodes if they use shared storage.`,
        ),
      );
    return;
  }
  printDifferences(context, status);
  throw new SwarmError(
    "DeadlineExceeded",
    `the backup is still being applied: start or remove the nodes that are down, and follow it with ${STATUS_COMMAND}`,
  );
}

/** Only the nodes know whether --encrypt-data-path was turned on after the backup, and they may all be lost. */
async function warnOfLostEncryption(context: Context): Promise<void> {
  const { spec } = await (await context.control()).getCluster({}, { signal: context.signal });
  if (spec?.encryptDataPath === true) return;
  warn(
    context,
    asWarning(
      "restore-encryption-off",
      "WARNING: --encrypt-data-path is off, as in the backup, until a node that used it connects. If all such nodes are lost, run 'tsswarm swarm update --encrypt-data-path'.",
    ),
  );
}
