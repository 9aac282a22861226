// The types of the table of top-level commands in program.ts.

import type { Command } from "commander";
import type { Context } from "./context.ts";

/**
 * Adds subcommands, or flags and an action, to a top-level command. If `words` has the command line, the flags of
 * subcommands that it does not name may be omitted.
 */
export type DefineCommand = (command: Command, context: Context, words?: readonly string[]) => void;

export interface TopLevelCommand {
  readonly name: string;
  readonly group?: "Management Commands";
  readonly description: string;
  readonly load: () => Promise<DefineCommand>;
}

export interface ShortForm extends TopLevelCommand {
  /** The full command that this one is short for, followed by its aliases. */
  readonly is: readonly string[];
}
