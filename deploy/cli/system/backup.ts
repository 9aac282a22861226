// `tsswarm system backup`: writes the cluster's state to a file.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { printBytes } from "../../../proto/base/units.ts";
import { labeled, reworded } from "../../../proto/base/warning.ts";
import type { BackupChunk } from "../../../proto/gen/local.ts";
import { type Context, print, warn } from "../context.ts";
import { pipeBackup, writeBackup } from "./backup-file.ts";
import { readPassphrase } from "./passphrase.ts";

interface BackupFlags {
  readonly output: string;
  readonly passphraseFile?: string | undefined;
}

export function addBackup(command: Command, context: Context): void {
  command
    .description("Back up the state of a running cluster (run on a manager)")
    .requiredOption("-o, --output <file>", "New file to write, or - for STDOUT")
    .option("--passphrase-file <file>", "Encrypt with the passphrase in this file, or - for STDIN (required)")
    .action(async (flags: BackupFlags) => {
      if (!(await backupAction(context, flags)()).isComplete) context.exit(1);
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
