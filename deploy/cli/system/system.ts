// `tsswarm system`: the cluster's state as a file, and back; this machine's disk.

import type { Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import { printBytes } from "../../../proto/base/units.ts";
import { type Context, print } from "../context.ts";
import { addDf } from "./df.ts";
import { addEvents } from "./events.ts";
import { addSystemPrune } from "./prune.ts";
import { pipeBackup, readBackup, writeBackup } from "./backup-file.ts";
import { readPassphrase, takeBackup, warnOfEmptySecrets } from "./backup-secrets.ts";

export function addSystem(command: Command, context: Context): void {
  const { signal } = context;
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

  command
    .command("restore")
    .description("Make this machine the one manager of a cluster with the state of a backup")
    .argument("<file>", "what 'tsswarm system backup' wrote, - for standard input")
    .option("--listen-addr <address>", "Listen address (format: ADDRESS[:PORT] or INTERFACE[:PORT])", "")
    .option("--advertise-addr <address>", "Advertised address (format: ADDRESS[:PORT] or INTERFACE[:PORT])", "")
    .option("--passphrase-file <file>", "File with the passphrase of a sealed backup")
    .action(async (file: string, options: { listenAddr: string; advertiseAddr: string; passphraseFile?: string }) => {
      const { advertiseAddr, listenAddr, passphraseFile } = options;
      if (file === "-" && passphraseFile === "-")
        throw new SwarmError(
          "InvalidArgument",
          "backup and passphrase cannot both come from standard input: name a file",
        );
      const passphrase = await readPassphrase(context, passphraseFile);
      const backup = await readBackup(file, { advertiseAddr, listenAddr, passphrase }, context.stdin);
      const local = await context.local();
      for await (const restored of local.restoreCluster(backup, { signal })) {
        print(context, `Swarm restored: current node (${restored.nodeId}) is now its manager, at ${restored.addr}.`);
      }
      await warnOfEmptySecrets(context);
    });
}
