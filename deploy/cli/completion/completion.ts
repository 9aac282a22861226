// `tsswarm completion`: prints shell completion scripts and answers their queries.

import type { Command } from "commander";
import type { TopLevelCommand } from "../command-types.ts";
import { type Context, print } from "../context.ts";
import { namesOf } from "./names.ts";
import { SHELLS } from "./scripts.ts";
import { suggest } from "./suggest.ts";

export function addCompletion(command: Command, context: Context): void {
  for (const [name, { script, use }] of Object.entries(SHELLS))
    command
      .command(name)
      .description(`Generate the autocompletion script for ${name} (load it with: ${use})`)
      .action(() => print(context, script));
}

/** `words` is the line being typed, without the program name. */
export async function printSuggestions(
  { program, nouns }: { readonly program: Command; readonly nouns: readonly TopLevelCommand[] },
  words: readonly string[],
  context: Context,
): Promise<void> {
  const load = async (command: Command): Promise<void> =>
    (await nouns.find(({ name }) => name === command.name())?.load())?.(command, context, words);
  const found = await suggest(program, words, { load, namesOf: (kind) => namesOf(context, kind) });
  context.stdout.write(found.map(({ word, about }) => `${word}\t${about}\n`).join(""));
}
