// `tsswarm system`: disk usage, events, backup, restore, upgrade and shutdown.

import type { Command } from "commander";
import { pipeline } from "node:stream/promises";
import type { Context } from "../context.ts";
import { addDf } from "./df.ts";
import { addEvents } from "./events.ts";
import { addSystemPrune } from "./prune.ts";
import { addBackup } from "./backup.ts";
import { addRestore } from "./restore.ts";
import { addShutdown } from "./shutdown.ts";
import { addUpgrade } from "./upgrade.ts";

export function addSystem(command: Command, context: Context): void {
  addDf(command.command("df"), context);
  addEvents(command.command("events"), context);
  addSystemPrune(command.command("prune"), context);
  addBackup(command.command("backup"), context);
  addRestore(command.command("restore"), context);
  addRestore(command.command("recover", { hidden: true }), context);
  addUpgrade(command.command("upgrade"), context);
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
