// `tsswarm system restore`: creates a cluster from a backup, lists the tasks that differ from it, and applies it. With
// --rebuild, it recovers from the loss of every node.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { APPLY_COMMAND, STATUS_COMMAND } from "../../../proto/model/restore.ts";
import {
  type ClusterRestoreProgress,
  applyClusterRestore,
  clusterRestoreStatus,
  restoreCluster,
} from "../../client/operations/system/restore.ts";
import type { ClusterBackupSource } from "../../client/operations/system/source.ts";
import type { Context } from "../context.ts";
import { printing } from "../progress.ts";
import { addLocationFlags } from "../volume/backups/location.ts";
import { readPassphrase } from "./passphrase.ts";
import { type RebuildOptions, addRebuildFlags, rebuild } from "./recover/command.ts";
import { listRepository, readSource } from "./restore-repository.ts";
import { printRestoreProgress } from "./restore-status.ts";

interface Options extends RebuildOptions {
  readonly rebuild?: true;
  readonly list?: true;
  readonly apply?: true;
  readonly status?: true;
}

/** Under the name "recover", --rebuild is implied. */
export function addRestore(command: Command, context: Context): void {
  addRebuildFlags(command)
    .description("Get the cluster back from a backup, if all managers or all nodes are lost")
    .argument("[file]", "Instead of --from, a file written by 'tsswarm system backup --output', or - for STDIN")
    .option("--listen-addr <address>", "Listen address (format: ADDRESS[:PORT] or INTERFACE[:PORT])", "")
    .option("--advertise-addr <address>", "Advertised address (format: ADDRESS[:PORT] or INTERFACE[:PORT])", "")
    .option("--passphrase-file <file>", "Read the passphrase of the repository or backup from a file")
    .option("--apply", "If workers survived: remove their tasks that differ from the backup, now or after a restore")
    .option("--status", "If workers survived: list their tasks that differ from the restored backup")
    .option(
      "--from <location>",
      "If all managers are lost: make this host the manager, with a backup from s3://BUCKET/PREFIX, sftp://USER@HOST/PATH or an absolute path",
    )
    .option("--backup <string>", "With --from, the ID of the backup (default: the newest)")
    .option("--list", "With --from, only list the backups in the repository");
  addLocationFlags(command).action(async (file: string | undefined, options: Options) => {
    const rebuilds = command.name() === "recover" || options.rebuild === true || options.rehearse === true;
    checkRebuild(file, { ...options, rebuilds });
    if (rebuilds) return rebuild(context, options);
    check(file, options);
    if (options.list === true) return listRepository(context, await readSource(context, options));
    const { advertiseAddr, apply, from, listenAddr } = options;
    const onProgress = printing<ClusterRestoreProgress>(context, (event) => printRestoreProgress(context, event));
    if (file !== undefined || from !== undefined) {
      const source = await sourceOf(context, file, options);
      await restoreCluster(context, { ...source, advertiseAddr, listenAddr, apply }, onProgress);
    } else if (apply === true) await applyClusterRestore(context, {}, onProgress);
    else await clusterRestoreStatus(context, {}, onProgress);
  });
}

function checkRebuild(file: string | undefined, options: Options & { readonly rebuilds: boolean }): void {
  const { apply, detach, force, list, rebuilds, skip, status, timeout } = options;
  if (rebuilds && (file ?? apply ?? list ?? status) !== undefined)
    throw invalid(
      "--rebuild and --rehearse read --from, and cannot be combined with a file, --apply, --list or --status",
    );
  if (!rebuilds && (detach ?? force ?? skip ?? timeout) !== undefined)
    throw invalid("--detach, --force, --skip and --timeout need --rebuild");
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
    throw invalid(
      `specify the backup with --from or as a file, or use ${STATUS_COMMAND} or ${APPLY_COMMAND} after a restore`,
    );
  if (advertiseAddr !== "" || listenAddr !== "" || passphraseFile !== undefined)
    throw invalid("--advertise-addr, --listen-addr and --passphrase-file need a backup file");
}

async function sourceOf(context: Context, file: string | undefined, options: Options): Promise<ClusterBackupSource> {
  if (file === undefined) return readSource(context, options);
  const passphrase = await readPassphrase(context, options.passphraseFile);
  if (file !== "-") return { file, passphrase };
  if (context.stdin.isTTY === true)
    throw invalid("cannot read a backup from a terminal: specify a file or redirect the input");
  return { content: context.stdin, passphrase };
}
