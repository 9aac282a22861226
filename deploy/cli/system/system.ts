// `tsswarm system`: the cluster's state as a file, and back; this machine's disk.

import type { Command } from "commander";
import { printBytes } from "../../../proto/base/units.ts";
import { type Context, print } from "../context.ts";
import { addDf } from "./df.ts";
import { addEvents } from "./events.ts";
import { addSystemPrune } from "./prune.ts";
import { pipeBackup, writeBackup } from "./backup-file.ts";
import { readPassphrase, takeBackup } from "./backup-secrets.ts";
import { addRestore } from "./restore.ts";

export function addSystem(command: Command, context: Context): void {
  addDf(command.command("df"), context);
  addEvents(command.command("events"), context);
  addSystemPrune(command.command("prune"), context);

  command
    .command("backup")
    .description("Write the cluster's state to a file, while it runs (on a manager)")
    .requiredOption(
      "-o, --output <file>",
      "File to write, - for standard output; it must not exist. It holds the cluster's keys: keep it secret",
    )
    .option("--passphrase-file <file>", "Seal it with the passphrase in this file; only then does it hold secrets")
    .action(async (options: { output: string; passphraseFile?: string }) => {
      const passphrase = await readPassphrase(context, options.passphraseFile);
      if (options.output === "-") return pipeBackup(context.stdout, takeBackup(context, passphrase));
      const bytes = await writeBackup(options.output, () => takeBackup(context, passphrase));
      print(context, `Backup of the swarm written to ${options.output} (${printBytes(bytes)}).`);
      print(
        context,
        passphrase !== ""
          ? "It is sealed: without the passphrase nobody can read or restore it."
          : "It holds the swarm's keys and join tokens: whoever can read it can join the swarm as a manager.",
      );
    });

  addRestore(command.command("restore"), context);
}
