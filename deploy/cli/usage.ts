// How a command is called, as docker writes it ("tsswarm service create [OPTIONS] IMAGE [COMMAND] [ARG...]"), and the error of somebody who
// called it otherwise.

import type { Argument, Command, Option } from "commander";
import { SwarmError } from "../../proto/base/errors.ts";

/** What was typed cannot be read. The message ends with the usage of the command, where one is given. */
export class UsageError extends SwarmError {
  readonly exitCode: number;

  constructor(command: Command | undefined, reason: string, exitCode: number) {
    const usage = command && `\n\nUsage:  ${usageOf(command)}\n\nRun '${pathOf(command)} --help' for more information`;
    super("InvalidArgument", reason + (usage ?? ""));
    this.exitCode = exitCode;
  }
}

/** "tsswarm service create" */
export function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}

export function usageOf(command: Command): string {
  const isNoun = command.commands.length > 0;
  const flags = visibleOptions(command).length > 0 ? ["[OPTIONS]"] : [];
  return [pathOf(command), ...flags, ...(isNoun ? ["COMMAND"] : command.registeredArguments.map(wordsOf))].join(" ");
}

/** In the order of their names. */
export function visibleOptions(command: Command): readonly Option[] {
  return command.options.filter(({ hidden }) => !hidden).sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
}

/** In the order of their names. */
export function visibleCommands(command: Command): readonly Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return command.commands.filter((each) => visible.includes(each)).sort((a, b) => (a.name() < b.name() ? -1 : 1));
}

/** "--publish" */
export function nameOf(option: Option): string {
  return option.long ?? option.short ?? "";
}

/** Does the command end in another command, whose flags are not ours? */
export function endsInCommand({ registeredArguments }: Command): boolean {
  const last = registeredArguments.at(-1);
  return last?.variadic === true && ["command", "arg"].includes(last.name());
}

function wordsOf(argument: Argument): string {
  const name = argument.name();
  // A name with capitals or brackets is written as it is to be shown.
  const word = /[A-Z(]/.test(name) ? name : name.toUpperCase();
  if (!argument.variadic) return argument.required ? word : `[${word}]`;
  if (name === "command") return argument.required ? "COMMAND [ARG...]" : "[COMMAND] [ARG...]";
  return argument.required ? `${word} [${word.split("|").at(-1) ?? word}...]` : `[${word}...]`;
}
