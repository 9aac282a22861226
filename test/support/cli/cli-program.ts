// The CLI's complete command tree, for tests that parse or describe commands without running them.

import assert from "node:assert/strict";
import type { Command } from "commander";
import { readCommandLine } from "../../../deploy/cli/command-line.ts";
import type { Context } from "../../../deploy/cli/context.ts";
import { TOP_LEVEL_COMMANDS, createProgram } from "../../../deploy/cli/program.ts";
import { visibleCommands } from "../../../deploy/cli/usage.ts";

/** Loads every subcommand. */
export async function loadProgram(): Promise<Command> {
  const program = createProgram();
  const context = { signal: new AbortController().signal } as Context;
  for (const noun of TOP_LEVEL_COMMANDS) {
    const command = program.commands.find((each) => each.name() === noun.name);
    assert.ok(command !== undefined, noun.name);
    (await noun.load())(command, context);
  }
  return program;
}

/** Returns the error that `tsswarm` would print for these arguments, if any. */
export function usageErrorOf(program: Command, words: readonly string[]): string | undefined {
  try {
    readCommandLine(program, words);
    return undefined;
  } catch (error) {
    return (error as Error).message.split("\n", 1)[0];
  }
}

/** Returns a command and all visible commands below it, depth first. */
export function commandTree(command: Command): readonly Command[] {
  return [command, ...visibleCommands(command).flatMap(commandTree)];
}
