// Formats an action's equivalent command for a POSIX shell. A user's text only ever follows "--flag=" or is an
// argument that cannot be read as a flag.

import { shellWord } from "../../../../proto/base/shell.ts";

export interface CliCommand {
  /** The subcommand and its flags. */
  readonly words: readonly string[];
  /** The object's name, or all arguments. */
  readonly target: string | readonly string[];
  /** The names of the variables that it needs. Values may be secret, so the command takes them from the shell. */
  readonly variables?: readonly string[];
  /** The name of a file that stands for its input. */
  readonly stdin?: string;
}

export function argumentsOf({ target, words }: CliCommand): readonly string[] {
  const rest = [target].flat();
  return [...words, ...(rest.some((word) => /^-./s.test(word)) ? ["--"] : []), ...rest];
}

export function shellLine(command: CliCommand): string {
  // The shell refuses to run the command while one of them is not set.
  const variables = (command.variables ?? [])
    .filter((name) => /^[a-z_]\w*$/i.test(name))
    .map((name) => `${name}="\${${name}?}"`);
  const words = argumentsOf(command).map((word) => {
    const flag = /^--[a-z-]+=/.exec(word)?.[0] ?? "";
    return flag + shellWord(word.slice(flag.length));
  });
  return [
    ...variables,
    "tsswarm",
    ...words,
    ...(command.stdin === undefined ? [] : ["<", shellWord(command.stdin)]),
  ].join(" ");
}
