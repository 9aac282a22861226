// The types of the table of top-level commands in program.ts.

import type { Command } from "commander";
import type { Context } from "./context.ts";

/** Adds subcommands, or flags and an action, to a top-level command. */
export type DefineCommand = (command: Command, context: Context) => void;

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
