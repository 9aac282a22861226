// The types of the table of top-level commands in program.ts.

import type { Command } from "commander";
import type { Context } from "./context.ts";

/** Adds a noun's verbs to its command. */
export type AddVerbs = (command: Command, context: Context) => void;

export interface Noun {
  readonly name: string;
  /** Absent: it is a command itself. */
  readonly group?: "Management Commands";
  readonly description: string;
  readonly load: () => Promise<AddVerbs>;
}

export interface ShortForm extends Noun {
  /** What it is short for, its aliases behind it. */
  readonly is: readonly string[];
}
