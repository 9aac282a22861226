// Usage lines in Docker's form ("tsswarm service create [OPTIONS] IMAGE [COMMAND] [ARG...]"), and usage errors.

import type { Argument, Command, Option } from "commander";
import { SwarmError } from "../../proto/base/errors.ts";

/** An invalid command line. If a command is given, the message ends with its usage. */
export class UsageError extends SwarmError {
  readonly exitCode: number;

  constructor(command: Command | undefined, reason: string, exitCode: number) {
    const usage = command && `\n\nUsage:  ${usageOf(command)}\n\nRun '${pathOf(command)} --help' for more information`;
    super("InvalidArgument", reason + (usage ?? ""));
    this.exitCode = exitCode;
  }
}

/** For example "tsswarm service create". */
export function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}

export function usageOf(command: Command): string {
  const isGroup = command.commands.length > 0;
  const flags = visibleOptions(command).length > 0 ? ["[OPTIONS]"] : [];
  return [pathOf(command), ...flags, ...(isGroup ? ["COMMAND"] : command.registeredArguments.map(wordsOf))].join(" ");
}

/** Sorted by name. */
export function visibleOptions(command: Command): readonly Option[] {
  return command.options.filter(({ hidden }) => !hidden).sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
}

/** Sorted by name. */
export function visibleCommands(command: Command): readonly Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return command.commands.filter((each) => visible.includes(each)).sort((a, b) => (a.name() < b.name() ? -1 : 1));
}

/** For example "--publish". */
export function nameOf(option: Option): string {
  return option.long ?? option.short ?? "";
}

/** Whether the last arguments are a command to run, which has flags of its own. */
export function endsInCommand({ registeredArguments }: Command): boolean {
  const last = registeredArguments.at(-1);
  return last?.variadic === true && ["command", "arg"].includes(last.name());
}

function wordsOf(argument: Argument): string {
  const name = argument.name();
  // A name with capitals or parentheses is already in display form.
  const word = /[A-Z(]/.test(name) ? name : name.toUpperCase();
  if (!argument.variadic) return argument.required ? word : `[${word}]`;
  if (name === "command") return argument.required ? "COMMAND [ARG...]" : "[COMMAND] [ARG...]";
  return argument.required ? `${word} [${word.split("|").at(-1) ?? word}...]` : `[${word}...]`;
}
