// `tsswarm system dial-stdio`: the remote end of `-H ssh://HOST`, for tsswarm and docker.

import { pipeline } from "node:stream/promises";
import type { Command } from "commander";
import type { Context } from "../context.ts";

export function addDialStdio(command: Command, context: Context): void {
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
