// Formats `--help` like Docker: usage, aliases, flags sorted by name, subcommands and examples. Pure.

import type { Command, Option } from "commander";
import { namesOfVerb } from "./short-forms.ts";
import { nameOf, pathOf, usageOf, visibleCommands, visibleOptions } from "./usage.ts";

/** The last line may be this much longer than the others, to avoid a lone word. */
const SLACK = 5;
/** Descriptions are not wrapped if less room than this is left beside the flags. */
const TEXT_WIDTH_MIN = 24;
const NAME_WIDTH_MIN = 11;

/** Returns the stream's width, or 80 like Docker if it is not a terminal. */
export function terminalWidth(stream: { readonly columns?: number }): number {
  return stream.columns ?? 80;
}

/** `width` is the terminal's width in columns. */
export function helpText(command: Command, width: number): string {
  const isProgram = command.parent === null;
  const described = command.registeredArguments.filter(({ description }) => description !== "");
  const sections: readonly (readonly [title: string, lines: readonly string[]])[] = [
    ["Aliases", aliasLines(command)],
    [
      "Arguments",
      rows(
        described.map((each) => [`  ${each.name().toUpperCase()}`, each.description]),
        width,
      ),
    ],
    ...(isProgram ? [] : [["Options", optionLines(command, width)] as const]),
    ...commandSections(command),
    ...(isProgram ? [["Global Options", optionLines(command, width)] as const] : []),
  ];
  const blocks = [
    `Usage:  ${usageOf(command)}`,
    command.description(),
    ...sections.filter(([, lines]) => lines.length > 0).map(([title, lines]) => `${title}:\n${lines.join("\n")}`),
    ...(command.commands.length === 0
      ? []
      : [`Run '${pathOf(command)} COMMAND --help' for more information on a command.`]),
  ];
  return `${blocks.join("\n\n")}\n`;
}

function aliasLines(command: Command): readonly string[] {
  if (command.parent === null) return [];
  const [program = "", ...words] = pathOf(command).split(" ");
  const known = namesOfVerb(words.join(" "));
  const [parent, names] =
    known.length > 0 ? [program, known] : [pathOf(command.parent), [command.name(), ...command.aliases()]];
  return names.length < 2 ? [] : [`  ${names.map((name) => `${parent} ${name}`).join(", ")}`];
}

/** Lists subcommands by group, with the same column width in all groups. */
function commandSections(command: Command): readonly (readonly [string, readonly string[]])[] {
  const sorted = visibleCommands(command);
  const column = Math.max(NAME_WIDTH_MIN, ...sorted.map((each) => each.name().length));
  const groups = Map.groupBy(sorted, (each) => each.helpGroup() || "Commands");
  return [...groups]
    .sort(([a], [b]) => (a > b ? -1 : 1))
    .map(([group, commands]) => [
      group,
      commands.map((each) => `  ${each.name().padEnd(column)} ${each.description()}`),
    ]);
}

function optionLines(command: Command, width: number): readonly string[] {
  return rows(
    visibleOptions(command).map((option) => [flagText(option), `${option.description}${defaultText(option)}`]),
    width,
  );
}

/** For example "  -p, --publish port". */
function flagText(option: Option): string {
  const [, type] = /[<[](.+?)[>\]]/.exec(option.flags) ?? [];
  const short = option.short === undefined || option.long === undefined ? "  " : `${option.short},`;
  return `  ${short.padEnd(4)}${nameOf(option)}${type === undefined ? "" : ` ${type}`}`;
}

function defaultText({ defaultValue }: Option): string {
  if (typeof defaultValue !== "string" || defaultValue === "") return "";
  return ` (default ${/^\d+$/.test(defaultValue) ? defaultValue : `"${defaultValue}"`})`;
}

/** Formats two columns. The second is wrapped with a hanging indent. */
function rows(pairs: readonly (readonly [string, string])[], width: number): readonly string[] {
  const column = Math.max(0, ...pairs.map(([left]) => left.length)) + 3;
  const room = width - 1 - column;
  return pairs.map(([left, text]) => {
    const lines = room < TEXT_WIDTH_MIN ? [text] : wrapped(text, room);
    return `${left.padEnd(column)}${lines.join(`\n${" ".repeat(column)}`)}`.trimEnd();
  });
}

function wrapped(text: string, room: number): readonly string[] {
  const lines: string[] = [];
  let rest = text;
  while (rest.length > room) {
    const at = rest.lastIndexOf(" ", room - SLACK);
    const end = at > 0 ? at : rest.indexOf(" ");
    if (end < 0) break;
    lines.push(rest.slice(0, end));
    rest = rest.slice(end + 1);
  }
  return [...lines, rest];
}
