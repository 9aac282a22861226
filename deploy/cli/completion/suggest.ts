// Suggests the next subcommand, flag, value or name from commander's definitions. An unrecognized line gives no
// suggestions instead of an error.

import type { Command, Option } from "commander";
import { endsInCommand, nameOf, visibleCommands, visibleOptions } from "../usage.ts";

export interface Suggestion {
  /** The complete word. */
  readonly word: string;
  /** A description, which may be empty. */
  readonly about: string;
}

export interface SuggestDeps {
  /** Loads a top-level command's definition. */
  readonly load: (noun: Command) => Promise<void>;
  /** Returns the names of all objects of a kind, such as "service", or none for an unknown kind. */
  readonly namesOf: (kind: string) => Promise<readonly string[]>;
}

/** The parser's state at the start of the last word. */
interface Position {
  readonly command: Command;
  /** The number of arguments before it. */
  readonly args: number;
  /** The flag whose value comes next. */
  readonly flag: Option | undefined;
  readonly onlyArguments: boolean;
}

/** `words` follow the program name. The last one is partial or empty. */
export async function suggest(
  program: Command,
  words: readonly string[],
  surroundings: SuggestDeps,
): Promise<readonly Suggestion[]> {
  const typed = words.at(-1) ?? "";
  const position = await follow(program, words.slice(0, -1), surroundings);
  if (position === undefined) return [];
  const all = await suggestionsAt(position, typed, surroundings);
  return all.filter(({ word }) => word.startsWith(typed));
}

/** Returns undefined for an unknown subcommand. */
async function follow(
  program: Command,
  words: readonly string[],
  { load }: SuggestDeps,
): Promise<Position | undefined> {
  let [command, args, onlyArguments] = [program, 0, false];
  let flag: Option | undefined;
  for (const word of words) {
    if (flag !== undefined) {
      flag = undefined;
    } else if (word === "--") {
      onlyArguments = true;
    } else if (!onlyArguments && word.startsWith("-")) {
      flag = flagWithoutValue(command, word);
    } else if (command.commands.length > 0) {
      const next = command.commands.find((each) => each.name() === word || each.aliases().includes(word));
      if (next === undefined) return undefined;
      if (command === program) await load(next);
      command = next;
    } else {
      args += 1;
      // The rest may be a command to run, with flags of its own.
      onlyArguments ||= endsInCommand(command);
    }
  }
  return { command, args, flag, onlyArguments };
}

/** Returns the flag in a word like `--name` or `-qf` that takes the next word as its value. */
function flagWithoutValue(command: Command, word: string): Option | undefined {
  const takesValue = (option: Option | undefined): boolean => option?.required === true || option?.optional === true;
  if (word.startsWith("--")) return command.options.find((option) => option.long === word && takesValue(option));
  const letters = word.slice(1).split("");
  const options = letters.map((letter) => command.options.find(({ short }) => short === `-${letter}`));
  const first = options.findIndex(takesValue);
  return first === letters.length - 1 ? options[first] : undefined;
}

async function suggestionsAt(
  { args, command, flag, onlyArguments }: Position,
  typed: string,
  { namesOf }: SuggestDeps,
): Promise<readonly Suggestion[]> {
  if (flag !== undefined) return valuesOf(flag, namesOf);
  if (!onlyArguments && typed.startsWith("-")) {
    const [, name] = /^(--[^=]+)=/.exec(typed) ?? [];
    const given = command.options.find(({ long }) => long === name);
    if (name === undefined) return flagsOf(command);
    const values = given === undefined ? [] : await valuesOf(given, namesOf);
    return values.map(({ word, about }) => ({ word: `${name}=${word}`, about }));
  }
  if (command.commands.length > 0)
    return visibleCommands(command).map((each) => ({ word: each.name(), about: firstMessage(each.description()) }));
  const argument = command.registeredArguments[args] ?? command.registeredArguments.at(-1);
  if (argument === undefined || (args >= command.registeredArguments.length && !argument.variadic)) return [];
  const isImage = /^(?:NAME|REPOSITORY|SOURCE_IMAGE|TARGET_IMAGE)\[/.test(argument.name());
  return named(isImage ? "image" : argument.name(), namesOf);
}

function flagsOf(command: Command): readonly Suggestion[] {
  const flags = visibleOptions(command).map((option) => ({
    word: nameOf(option),
    about: firstMessage(option.description),
  }));
  return [...flags, { word: "--help", about: "Print usage" }];
}

async function valuesOf(option: Option, namesOf: SuggestDeps["namesOf"]): Promise<readonly Suggestion[]> {
  if (option.argChoices !== undefined) return option.argChoices.map((word) => ({ word, about: "" }));
  const [, type = ""] = /[<[](.+?)[>\]]/.exec(option.flags) ?? [];
  // A flag of Docker's type "list", such as --network, may name the kind of its values.
  const ofType = await named(type, namesOf);
  return ofType.length > 0 ? ofType : named(nameOf(option).replace(/^--|-(add|rm)$/g, ""), namesOf);
}

/**
 * For "service" or "service|task", suggests the names of such objects. For "(worker|manager)", suggests the listed
 * words.
 */
async function named(name: string, namesOf: SuggestDeps["namesOf"]): Promise<readonly Suggestion[]> {
  const parts = name.replace(/[()]|\.\.\.$|=.*$/g, "").split("|");
  if (name.startsWith("(")) return parts.map((word) => ({ word, about: "" }));
  const found = await Promise.all(parts.map((part) => namesOf(part.toLowerCase())));
  return found.flat().map((word) => ({ word, about: "" }));
}

function firstMessage(text: string): string {
  return text.split(/\. |\n/, 1)[0] ?? "";
}
