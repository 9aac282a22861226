// `tsswarm system dial-stdio`: the remote end of `docker -H ssh://HOST`.

import { pipeline } from "node:stream/promises";
import type { Command } from "commander";
import type { Context } from "../context.ts";

export function addDialStdio(command: Command, context: Context): void {
  command.description("Connect standard input and output to Docker's API, for docker -H ssh://").action(async () => {
    const socket = await context.dial();
    // The end of the input only half-closes the connection, because a container may still have output.
    context.stdin.pipe(socket);
    try {
      await pipeline(socket, context.stdout, { end: false });
    } catch (error) {
      context.signal.throwIfAborted();
      throw error;
    } finally {
      context.stdin.destroy();
    }
  });
}
