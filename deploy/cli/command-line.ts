// Parses a command line by Docker's rules: `--flag value`, `--flag=value`, `-dq`, `-p80:80`, `-p=80:80`,
// `--detach=false` and flags after arguments. Returns a normalized form for commander, and rejects invalid input with
// Docker's messages.

import { type Command, InvalidArgumentError, type Option } from "commander";
import { isSwarmError } from "../../proto/base/errors.ts";
import { plural } from "../../proto/base/text.ts";
import { UsageError, endsInCommand, nameOf, pathOf } from "./usage.ts";
import { invalidFlagText } from "../client/errors.ts";

const STACK = "Compose files are deployed as stacks: `tsswarm stack deploy -c compose.yml NAME`";
const BUILD = "`tsswarm build` takes the flags of `docker buildx build`, and `tsswarm builder` manages its cache";

/** Hints for Docker commands that tsswarm replaces with other commands. */
const ALTERNATIVES: ReadonlyMap<string, string> = new Map([
  ["plugin", "Managed plugins are not supported. To run a volume plugin, see docs/guide/volume-plugins.md"],
  ["buildx", BUILD],
  ["compose", STACK],
]);

/** Exit code for an invalid flag, as in Docker. Other usage errors exit with 1. */
export const FLAG_EXIT = 125;
const CALL_EXIT = 1;

export interface CommandLine {
  readonly command: Command;
  /** The normalized arguments for commander. */
  readonly argv: readonly string[];
  /** Whether to print help instead of running the command. */
  readonly wantsHelp: boolean;
}

/** Resolves the arguments to a subcommand of `command`. Throws UsageError. */
export function readCommandLine(command: Command, words: readonly string[]): CommandLine {
  const { flags, args, wantsHelp } = readFlags(command, words);
  const [name, ...others] = args;
  if (wantsHelp) return { command, argv: flags, wantsHelp };
  if (command.commands.length === 0) {
    checkCount(command, args.length);
    return { command, argv: args.length === 0 ? flags : [...flags, "--", ...args], wantsHelp };
  }
  if (name === undefined) return { command, argv: flags, wantsHelp: !flags.includes("--version") };
  const next = command.commands.find((each) => each.name() === name || each.aliases().includes(name));
  if (next === undefined) throw unknownCommand(command, name);
  const rest = readCommandLine(next, others);
  return { ...rest, argv: [...flags, name, ...rest.argv] };
}

export interface Flags {
  /** Each is "--name=value" or "--switch". */
  readonly flags: readonly string[];
  readonly args: readonly string[];
  readonly wantsHelp: boolean;
}

/**
 * Separates a command's flags from its arguments. If it has subcommands or takes a command to run, flags end at the
 * first argument.
 */
export function readFlags(command: Command, words: readonly string[]): Flags {
  const reader = new FlagReader(command, words);
  const args: string[] = [];
  const stopsAtArgument = command.commands.length > 0 || endsInCommand(command);
  for (let word = reader.next(); word !== undefined; word = reader.next()) {
    if (word === "--") args.push(...reader.rest());
    else if (word.startsWith("--")) reader.readLong(word);
    else if (word.startsWith("-") && word !== "-") reader.readShort(word);
    else if (stopsAtArgument) args.push(word, ...reader.rest());
    else args.push(word);
  }
  return { flags: reader.flags(), args, wantsHelp: reader.wantsHelp };
}

class FlagReader {
  wantsHelp = false;
  readonly #command: Command;
  readonly #words: string[];
  readonly #values: string[] = [];
  /** The last occurrence of a switch wins. */
  readonly #switches = new Map<Option, boolean>();

  constructor(command: Command, words: readonly string[]) {
    this.#command = command;
    this.#words = [...words];
  }

  next(): string | undefined {
    return this.#words.shift();
  }

  rest(): readonly string[] {
    return this.#words.splice(0);
  }

  /** Throws UsageError if a required flag is missing. */
  flags(): readonly string[] {
    const missing = this.#command.options.find(
      (option) => option.mandatory && !this.#values.some((word) => word.startsWith(`${nameOf(option)}=`)),
    );
    if (missing !== undefined && !this.wantsHelp) throw this.#usageError(`required flag "${nameOf(missing)}" not set`);
    return [...this.#values, ...[...this.#switches].flatMap(([option, isOn]) => this.#switchWord(option, isOn))];
  }

  readLong(word: string): void {
    const at = word.indexOf("=");
    const name = at < 0 ? word : word.slice(0, at);
    const value = at < 0 ? undefined : word.slice(at + 1);
    const option = this.#command.options.find(({ long }) => long === name);
    if (option !== undefined && takesValue(option)) {
      this.#setValue(option, value ?? this.next() ?? this.#missing(name));
    } else if (option !== undefined) {
      this.#setSwitch(option, value);
    } else if (name === "--help") {
      this.wantsHelp = true;
    } else {
      throw this.#usageError(`unknown flag: ${name}`);
    }
  }

  /** Reads combined short flags. The last one may take a value. */
  readShort(word: string): void {
    for (let rest = word.slice(1); rest !== "";) {
      const letter = rest.charAt(0);
      const option = this.#command.options.find(({ short }) => short === `-${letter}`);
      rest = rest.slice(1);
      const value = rest.startsWith("=") ? rest.slice(1) : undefined;
      if (option === undefined && letter !== "h")
        throw this.#usageError(`unknown shorthand flag: '${letter}' in ${word}`);
      if (option === undefined) {
        this.wantsHelp = true;
      } else if (takesValue(option)) {
        const own = value ?? (rest === "" ? this.next() : rest);
        this.#setValue(option, own ?? this.#missing(`'${letter}' in ${word}`));
        return;
      } else {
        this.#setSwitch(option, value);
      }
      if (value !== undefined) return;
    }
  }

  #setValue(option: Option, value: string): void {
    this.#check(option, value);
    this.#values.push(`${nameOf(option)}=${value}`);
  }

  #setSwitch(option: Option, value: string | undefined): void {
    const isOn = value === undefined || /^(1|t|true)$/i.test(value);
    if (!isOn && !/^(0|f|false)$/i.test(value))
      throw this.#usageError(`invalid argument "${value}" for "${shownName(option)}" flag: it must be true or false`);
    if (isOn) this.#check(option, "");
    this.#switches.set(option, isOn);
  }

  /** Runs the flag's parser and adds the flag's name to its error. */
  #check(option: Option, value: string): void {
    try {
      option.parseArg?.(value, undefined);
    } catch (error) {
      // A hidden flag is an unsupported Docker flag, whose error already names it.
      const isWrongValue = error instanceof InvalidArgumentError || isSwarmError(error, "InvalidArgument");
      if (!isWrongValue || option.hidden) throw error;
      throw this.#usageError(invalidFlagText(error.message, { flag: shownName(option), value }));
    }
  }

  /** A switch set to false is passed on only if it has a --no- form. */
  #switchWord(option: Option, isOn: boolean): readonly string[] {
    if (isOn) return [nameOf(option)];
    const back = nameOf(option).replace(/^--/, "--no-");
    return this.#command.options.some(({ long }) => long === back) ? [back] : [];
  }

  #missing(name: string): never {
    throw this.#usageError(`flag needs an argument: ${name}`);
  }

  #usageError(reason: string): UsageError {
    return new UsageError(this.#command, reason, FLAG_EXIT);
  }
}

function takesValue(option: Option): boolean {
  return option.required || option.optional;
}

/** For example "-p, --publish". */
function shownName(option: Option): string {
  return [option.short, option.long].filter((name) => name !== undefined).join(", ");
}

function unknownCommand(command: Command, name: string): UsageError {
  const path = pathOf(command);
  const instead = command.parent === null ? ALTERNATIVES.get(name) : undefined;
  const hint = instead === undefined ? "" : `\n${instead}`;
  return new UsageError(command, `tsswarm: unknown command: ${path} ${name}${hint}`, CALL_EXIT);
}

function checkCount(command: Command, count: number): void {
  const { registeredArguments } = command;
  const least = registeredArguments.filter(({ required }) => required).length;
  const most = registeredArguments.some(({ variadic }) => variadic) ? Infinity : registeredArguments.length;
  if (count >= least && count <= most) return;
  const words = (number: number): string => `${number} ${plural(number, "argument")}`;
  const needs =
    most === 0
      ? "accepts no arguments"
      : least === most
        ? `requires ${words(least)}`
        : count < least
          ? `requires at least ${words(least)}`
          : `accepts at most ${words(most)}`;
  throw new UsageError(command, `tsswarm: '${pathOf(command)}' ${needs}`, CALL_EXIT);
}
