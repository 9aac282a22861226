// `tsswarm system`: disk usage, events, backup, restore and shutdown.

import { type Command, Option } from "commander";
import { pipeline } from "node:stream/promises";
import { printBytes } from "../../../proto/base/units.ts";
import { type Context, print, warn } from "../context.ts";
import { addDf } from "./df.ts";
import { addEvents } from "./events.ts";
import { addSystemPrune } from "./prune.ts";
import { pipeBackup, writeBackup } from "./backup-file.ts";
import { readPassphrase, takeBackup } from "./backup-secrets.ts";
import { addRestore } from "./restore.ts";
import { addShutdown } from "./shutdown.ts";
import { addRecover } from "./recover/command.ts";

const UNENCRYPTED =
  "WARNING: this backup is not encrypted, and has the CA's key and any stored registry passwords and project files: use --passphrase-file, or --unencrypted to accept that.";

export function addSystem(command: Command, context: Context): void {
  addDf(command.command("df"), context);
  addEvents(command.command("events"), context);
  addSystemPrune(command.command("prune"), context);

  command
    .command("backup")
    .description("Back up the state of a running cluster (run on a manager)")
    .requiredOption(
      "-o, --output <file>",
      "New file to write, or - for STDOUT. It contains the cluster's keys, so keep it secret",
    )
    .option("--passphrase-file <file>", "Encrypt with the passphrase in this file (required to include secrets)")
    .addOption(new Option("--unencrypted", "Do not warn that the backup is not encrypted").conflicts("passphraseFile"))
    .action(async (options: { output: string; passphraseFile?: string; unencrypted?: boolean }) => {
      const passphrase = await readPassphrase(context, options.passphraseFile);
      const chunks = async function* (): ReturnType<typeof takeBackup> {
        yield* takeBackup(context, passphrase);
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
    });

  addRestore(command.command("restore"), context);
  addRecover(command.command("recover"), context);
  addDialStdio(command.command("dial-stdio"), context);
  addShutdown(command.command("shutdown"), context);
}

/** `tsswarm system dial-stdio`: the remote end of `-H ssh://HOST`, for tsswarm and docker. */
function addDialStdio(command: Command, context: Context): void {
  command.description("Connect standard input and output to Docker's API, for -H ssh://").action(async () => {
    const { input, output } = await context.dial();
    // The end of the input only half-closes the connection, because a container may still have output.
    context.stdin.pipe(input);
    try {
      await pipeline(output, context.stdout, { end: false, signal: context.signal });
    } catch (error) {
      context.signal.throwIfAborted();
      throw error;
    } finally {
      context.stdin.destroy();
      input.destroy();
    }
  });
}
