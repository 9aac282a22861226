// `tsswarm system backup`: writes the cluster's state to a file.

import { type Command, Option } from "commander";
import { printBytes } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { type Context, print, warn } from "../context.ts";
import { pipeBackup, writeBackup } from "./backup-file.ts";
import { readPassphrase, takeBackup } from "./backup-secrets.ts";

const UNENCRYPTED = asWarning(
  "backup-unencrypted",
  "WARNING: this backup is not encrypted, and has the CA's key and any stored registry passwords and project files: use --passphrase-file, or --unencrypted to accept that.",
);

interface BackupFlags {
  readonly output: string;
  readonly passphraseFile?: string | undefined;
  readonly unencrypted?: boolean;
}

export function addBackup(command: Command, context: Context): void {
  command
    .description("Back up the state of a running cluster (run on a manager)")
    .requiredOption(
      "-o, --output <file>",
      "New file to write, or - for STDOUT. It contains the cluster's keys, so keep it secret",
    )
    .option("--passphrase-file <file>", "Encrypt with the passphrase in this file (required to include secrets)")
    .addOption(new Option("--unencrypted", "Do not warn that the backup is not encrypted").conflicts("passphraseFile"))
    .action((options: BackupFlags) => backUp(context, options, () => context.exit(1)));
}

export async function backUp(
  context: Context,
  options: BackupFlags,
  onIncomplete: () => void = () => undefined,
): Promise<void> {
  const passphrase = await readPassphrase(context, options.passphraseFile);
  const chunks = async function* (): ReturnType<typeof takeBackup> {
    yield* takeBackup(context, passphrase, onIncomplete);
    if (passphrase === "" && options.unencrypted !== true) warn(context, UNENCRYPTED);
  };
  if (options.output === "-") return pipeBackup(context.stdout, chunks());
  const bytes = await writeBackup(options.output, chunks);
  print(context, `Backup of the swarm written to ${options.output} (${printBytes(bytes)}).`);
  print(
    context,
    passphrase !== ""
      ? "The backup is encrypted and cannot be read or restored without the passphrase."
      : "It contains the swarm's keys and join tokens: anyone who can read it can join the swarm as a manager.",
  );
}
