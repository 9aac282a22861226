// Generates the CLI reference from the definitions of `tsswarm` and `tsswarmd`: an index, and a page per command group.

import type { Command, Option } from "commander";
import { aliasesOf, commandGroups, defaultText, exampleLines, flagText } from "../../../deploy/cli/help.ts";
import { SHORT_FORMS } from "../../../deploy/cli/short-forms.ts";
import { pathOf, usageOf, visibleCommands, visibleOptions } from "../../../deploy/cli/usage.ts";
import { daemonCommand } from "../../../deploy/daemon/settings/options.ts";
import { commandTree, loadProgram } from "../cli/cli-program.ts";

/** The page of the top-level commands that are neither groups nor shortcuts. */
const OTHER_PAGE = "other.md";
/** Fewer shared options than this are described again, because following a link would take longer than reading them. */
const MIN_SHARED_OPTIONS = 6;

/** Returns the pages by file name. `regenerate` is the command that each page names for updating it. */
export async function cliReference(regenerate: string): Promise<ReadonlyMap<string, string>> {
  const program = await loadProgram();
  const page = (title: string, blocks: readonly string[]): string =>
    `${[`# ${title}`, `This page is generated. To update it, run \`${regenerate}\`.`, ...blocks].join("\n\n")}\n`;
  const groups = visibleCommands(program).filter(isGroup);
  const others = visibleCommands(program).filter((each) => !isGroup(each) && documentedAs(each) === each);
  const groupPages = groups.map((group): [string, string] => {
    const [, ...below] = commandTree(group);
    return [pageOf(group), page(pathOf(group), [...details(group), ...sections(below)])];
  });
  return new Map([
    ["README.md", page("CLI reference", [...details(program), "The daemon's flags are in [tsswarmd](tsswarmd.md)."])],
    ...groupPages,
    [OTHER_PAGE, page("Other commands", sections(others))],
    ["tsswarmd.md", page("tsswarmd", [...details(daemonCommand()), "See also [daemon flags](../daemon.md)."])],
  ]);
}

function isGroup(command: Command): boolean {
  return command.commands.length > 0;
}

/** A shortcut is documented as its full command, unless their flags differ. */
function documentedAs(command: Command): Command {
  const { parent } = command;
  const path = SHORT_FORMS.find(({ name }) => pathOf(command) === `tsswarm ${name}`)?.is[0];
  if (path === undefined || parent === null) return command;
  const full = commandTree(parent).find((each) => pathOf(each) === `tsswarm ${path}`);
  const flagsOf = (each: Command): string => visibleOptions(each).map(flagText).join();
  return full !== undefined && flagsOf(full) === flagsOf(command) ? full : command;
}

function pageOf(command: Command): string {
  const [, top = "", sub] = pathOf(command).split(" ");
  return sub !== undefined || isGroup(command) ? `${top}.md` : OTHER_PAGE;
}

function sections(commands: readonly Command[]): readonly string[] {
  return commands.flatMap((command, index) => [`## ${pathOf(command)}`, ...details(command, commands.slice(0, index))]);
}

/** `earlier` has the commands above this one on its page. */
function details(command: Command, earlier: readonly Command[] = []): readonly string[] {
  const aliases = aliasesOf(command).map((alias) => `\`${alias}\``);
  const args = command.registeredArguments.filter(({ description }) => description !== "");
  const examples = exampleLines(command);
  const shared = sharedOptions(command, earlier);
  const own = visibleOptions(command).filter((option) => shared?.options.includes(option) !== true);
  return [
    escaped(command.description()),
    `Usage: \`${usageOf(command)}\``,
    ...(aliases.length === 0 ? [] : [`Aliases: ${aliases.join(", ")}`]),
    ...list([
      ...args.map((each) => item(`\`${each.name().toUpperCase()}\``, each.description)),
      ...own.map(optionItem),
    ]),
    ...(shared === undefined ? [] : [sharedLine(shared)]),
    ...subcommands(command),
    ...(examples.length === 0 ? [] : [["```sh", ...examples, "```"].join("\n")]),
  ];
}

interface SharedOptions {
  readonly source: Command;
  readonly options: readonly Option[];
}

/** Finds the first of the earlier commands that have the most options with the same flags and text. */
function sharedOptions(command: Command, earlier: readonly Command[]): SharedOptions | undefined {
  return earlier
    .map((source) => {
      const items = new Set(visibleOptions(source).map(optionItem));
      return { source, options: visibleOptions(command).filter((option) => items.has(optionItem(option))) };
    })
    .filter(({ options }) => options.length >= MIN_SHARED_OPTIONS)
    .toSorted((a, b) => b.options.length - a.options.length)[0];
}

function sharedLine({ source, options }: SharedOptions): string {
  const flags = options.map((option) => `\`${option.long ?? option.flags}\``);
  return `It shares these options with ${link(source)}: ${flags.join(", ")}.`;
}

/** The index describes each command. A group only links to its commands, because their sections follow. */
function subcommands(command: Command): readonly string[] {
  return commandGroups(command).flatMap(([title, commands]) =>
    command.parent === null
      ? [`## ${title}`, ...list(commands.map((each) => item(link(each), each.description())))]
      : [`${title}: ${commands.map(link).join(", ")}`],
  );
}

function optionItem(option: Option): string {
  const choices = option.argChoices ?? [];
  const isListed = choices.every((choice) => option.description.includes(choice));
  const values = isListed ? "" : ` (${choices.join(", ")})`;
  return item(`\`${flagText(option).trim().replace(/ +/g, " ")}\``, option.description + values + defaultText(option));
}

function link(command: Command): string {
  const target = documentedAs(command);
  return `[${command.name()}](${pageOf(target)}#${pathOf(target).replaceAll(" ", "-")})`;
}

function item(name: string, description: string): string {
  return `- ${name}: ${escaped(description)}`;
}

function list(items: readonly string[]): readonly string[] {
  return items.length === 0 ? [] : [items.join("\n")];
}

/** Escapes help text for Markdown. Code spans are left as they are. */
function escaped(text: string): string {
  return text.replaceAll("\n", " ").replace(/`[^`]*`|[\\*<[~$]/g, (match) => (match.length > 1 ? match : `\\${match}`));
}
