// Formats `--help` like Docker: usage, aliases, flags sorted by name, subcommands and examples. Pure.

import type { Command, Option } from "commander";
import { EXAMPLES } from "./examples.ts";
import { TASKS } from "./overview.ts";
import { commandAliases } from "./short-forms.ts";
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

/** `width` is the terminal's width in columns. The program itself gets a short overview. */
export function helpText(command: Command, width: number): string {
  if (command.parent !== null) return fullHelpText(command, width);
  const line = (name: string, summary: string): string => `  ${name.padEnd(NAME_WIDTH_MIN)} ${summary}`;
  const tasks = TASKS.map(([title, summaries]) =>
    [`${title}:`, ...Object.entries(summaries).map(([name, summary]) => line(name, summary))].join("\n"),
  );
  const more = [
    "Run 'tsswarm COMMAND --help' for more information on a command.",
    "Run 'tsswarm help --all' for all commands and the global options.",
  ];
  return `${[`Usage:  ${usageOf(command)}`, ...tasks, more.join("\n")].join("\n\n")}\n`;
}

/** Whether the words are --help and --all, in either order. */
export function wantsFullHelp(words: readonly string[]): boolean {
  return words.toSorted().join(" ") === "--all --help";
}

export function fullHelpText(command: Command, width: number): string {
  const isProgram = command.parent === null;
  const aliases = aliasesOf(command);
  const described = command.registeredArguments.filter(({ description }) => description !== "");
  const sections: readonly (readonly [title: string, lines: readonly string[]])[] = [
    ["Aliases", aliases.length === 0 ? [] : [`  ${aliases.join(", ")}`]],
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
    ["Examples", exampleLines(command).map((line) => `  ${line}`.trimEnd())],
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

/** Returns all full names of a command, or none if it has only one. */
export function aliasesOf(command: Command): readonly string[] {
  if (command.parent === null) return [];
  const [program = "", ...words] = pathOf(command).split(" ");
  const known = commandAliases(words.join(" "));
  const [parent, names] =
    known.length > 0 ? [program, known] : [pathOf(command.parent), [command.name(), ...command.aliases()]];
  return names.length < 2 ? [] : names.map((name) => `${parent} ${name}`);
}

/** Returns a command's examples as shell lines, each below a comment. */
export function exampleLines(command: Command): readonly string[] {
  // `container logs` takes only containers, unlike its shortcut.
  if (pathOf(command) === "tsswarm container logs") return [];
  const paths = [pathOf(command), ...aliasesOf(command)].map((path) => path.replace(/^tsswarm( |$)/, ""));
  const examples = paths.map((path) => EXAMPLES[path]).find((found) => found !== undefined) ?? [];
  return examples.flatMap(([description, commandLine]) => ["", `# ${description}`, commandLine]).slice(1);
}

/** Returns the titled groups of a command's subcommands, in display order. */
export function commandGroups(command: Command): readonly (readonly [title: string, commands: readonly Command[]])[] {
  const all = visibleCommands(command);
  const commonNames = command.parent === null ? TASKS.flatMap(([, summaries]) => Object.keys(summaries)) : [];
  const common = commonNames.flatMap((name) => all.filter((each) => each.name() === name));
  const others = Map.groupBy(
    all.filter((each) => !common.includes(each)),
    (each) => each.helpGroup() || "Commands",
  );
  const groups = [["Common Commands", common] as const, ...[...others].sort(([a], [b]) => (a > b ? -1 : 1))];
  return groups.filter(([, commands]) => commands.length > 0);
}

/** All groups share one column width. */
function commandSections(command: Command): readonly (readonly [string, readonly string[]])[] {
  const column = Math.max(NAME_WIDTH_MIN, ...visibleCommands(command).map((each) => each.name().length));
  return commandGroups(command).map(([title, commands]) => [
    title,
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
export function flagText(option: Option): string {
  const [, type] = /[<[](.+?)[>\]]/.exec(option.flags) ?? [];
  const short = option.short === undefined || option.long === undefined ? "  " : `${option.short},`;
  return `  ${short.padEnd(4)}${nameOf(option)}${type === undefined ? "" : ` ${type}`}`;
}

export function defaultText({ defaultValue }: Option): string {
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
