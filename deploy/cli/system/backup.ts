// `tsswarm system backup`: backs up the cluster's state to a destination, now or on a schedule, or writes it to a file.

import { type Command, Option } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { printBytes } from "../../../proto/base/units.ts";
import { labeled, reworded } from "../../../proto/base/warning.ts";
import type { BackupChunk } from "../../../proto/gen/local.ts";
import { type Context, print, warn } from "../context.ts";
import { type BackupOptions, backUp } from "../volume/backups/backup.ts";
import { addBackupFlags } from "../volume/backups/flags.ts";
import { listBackups } from "../volume/backups/list.ts";
import { pipeBackup, writeBackup } from "./backup-file.ts";
import { readPassphrase } from "./passphrase.ts";

interface BackupFlags {
  readonly output: string;
  readonly passphraseFile?: string | undefined;
}

interface Options extends BackupOptions, Partial<BackupFlags> {
  readonly list?: boolean;
}

export function addBackup(command: Command, context: Context): void {
  const forDestinations = addBackupFlags(command).options.map((option) => option.attributeName());
  command
    .description("Back up the cluster's state and images, now or on a schedule")
    .addOption(
      new Option("--list", "List the backups of the cluster's state").conflicts(
        forDestinations.filter((name) => name !== "to" && name !== "quiet"),
      ),
    )
    .addOption(
      new Option(
        "-o, --output <file>",
        "Instead of using a destination, write the state without images to a new file, or - for STDOUT",
      ).conflicts([...forDestinations, "list"]),
    )
    .option("--passphrase-file <file>", "With --output, encrypt with the passphrase in this file, or - for STDIN")
    .action(async ({ list, output, passphraseFile, ...options }: Options) => {
      if (output !== undefined) {
        if (!(await backupAction(context, { output, passphraseFile })()).isComplete) context.exit(1);
      } else if (passphraseFile !== undefined)
        throw invalid("--passphrase-file needs --output, because a destination has its own passphrase");
      else if (list === true) {
        const { quiet = false, to: from = "" } = options;
        await listBackups(context, undefined, { clusterState: true, from, quiet, trunc: true });
      } else await backUp(context, undefined, { ...options, clusterState: true });
    });
}

/** Checks the flags at once, and returns the function that makes the backup. Throws InvalidArgument. */
export function backupAction(
  context: Context,
  { output, passphraseFile }: BackupFlags,
): () => Promise<{ readonly isComplete: boolean }> {
  if (passphraseFile === undefined)
    throw invalid(
      "a backup has the cluster's keys and secrets, so it must be encrypted: write a passphrase into a file, keep a copy outside the cluster, and add --passphrase-file FILE",
    );
  return async () => {
    const passphrase = await readPassphrase(context, passphraseFile);
    let isComplete = true;
    const chunks = (): AsyncGenerator<BackupChunk> => takeBackup(context, passphrase, () => (isComplete = false));
    if (output === "-") await pipeBackup(context.stdout, chunks());
    else {
      const bytes = await writeBackup(output, chunks);
      print(context, `Backup of the swarm written to ${output} (${printBytes(bytes)}).`);
      print(context, "The backup is encrypted and cannot be read or restored without the passphrase.");
    }
    return { isComplete };
  };
}

/** The daemon warns only about files that the backup lacks, so each of its warnings calls `onIncomplete`. */
async function* takeBackup(
  context: Context,
  passphrase: string,
  onIncomplete: () => void,
): AsyncGenerator<BackupChunk> {
  for await (const piece of (await context.local()).backup({ passphrase }, { signal: context.signal })) {
    if (piece.warning === undefined) yield piece;
    else {
      warn(context, labeled(reworded(piece.warning, (text) => `${text}.`)));
      onIncomplete();
    }
  }
}
