// Generates the CLI reference from the definitions of `tsswarm` and `tsswarmd`: an index, and a page per command group.

import type { Command, Option } from "commander";
import { aliasesOf, commandGroups, defaultText, exampleLines, flagText } from "../../../deploy/cli/help.ts";
import { SHORT_FORMS } from "../../../deploy/cli/short-forms.ts";
import { pathOf, usageOf, visibleCommands, visibleOptions } from "../../../deploy/cli/usage.ts";
import { daemonCommand } from "../../../deploy/daemon/settings/options.ts";
import { commandTree, loadProgram } from "../cli/cli-program.ts";

/** The page of the top-level commands that are neither groups nor shortcuts. */
const OTHER_PAGE = "other.md";

/** Returns the pages by file name. `regenerate` is the command that each page names for updating it. */
export async function cliReference(regenerate: string): Promise<ReadonlyMap<string, string>> {
  const program = await loadProgram();
  const page = (title: string, blocks: readonly string[]): string =>
    `${[`# ${title}`, `This page is generated. To update it, run \`${regenerate}\`.`, ...blocks].join("\n\n")}\n`;
  const groups = visibleCommands(program).filter(isGroup);
  const others = visibleCommands(program).filter((each) => !isGroup(each) && documentedAs(each) === each);
  const groupPages = groups.map((group): [string, string] => {
    const [, ...below] = commandTree(group);
    return [pageOf(group), page(pathOf(group), [...details(group), ...below.flatMap(section)])];
  });
  return new Map([
    ["README.md", page("CLI reference", [...details(program), "The daemon's flags are in [tsswarmd](tsswarmd.md)."])],
    ...groupPages,
    [OTHER_PAGE, page("Other commands", others.flatMap(section))],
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

function section(command: Command): readonly string[] {
  return [`## ${pathOf(command)}`, ...details(command)];
}

function details(command: Command): readonly string[] {
  const aliases = aliasesOf(command).map((alias) => `\`${alias}\``);
  const args = command.registeredArguments.filter(({ description }) => description !== "");
  const examples = exampleLines(command);
  return [
    escaped(command.description()),
    `Usage: \`${usageOf(command)}\``,
    ...(aliases.length === 0 ? [] : [`Aliases: ${aliases.join(", ")}`]),
    ...table(
      "Argument",
      args.map((each) => [`\`${each.name().toUpperCase()}\``, each.description]),
    ),
    ...table("Option", visibleOptions(command).map(optionRow)),
    ...commandGroups(command).flatMap(([title, commands]) => table(title, commands.map(commandRow))),
    ...(examples.length === 0 ? [] : ["Examples:", ["```sh", ...examples, "```"].join("\n")]),
  ];
}

type Row = readonly [name: string, description: string];

function optionRow(option: Option): Row {
  const choices = option.argChoices ?? [];
  const isListed = choices.every((choice) => option.description.includes(choice));
  const values = isListed ? "" : ` (${choices.join(", ")})`;
  return [`\`${flagText(option).trim().replace(/ +/g, " ")}\``, option.description + values + defaultText(option)];
}

function commandRow(command: Command): Row {
  const target = documentedAs(command);
  const anchor = pathOf(target).replaceAll(" ", "-");
  return [`[${command.name()}](${pageOf(target)}#${anchor})`, command.description()];
}

function table(title: string, rows: readonly Row[]): readonly string[] {
  const lines = rows.map((row) => [row[0], escaped(row[1])].map((cell) => cell.replaceAll("|", "\\|")).join(" | "));
  return rows.length === 0
    ? []
    : [[`| ${title} | Description |`, "|---|---|", ...lines.map((line) => `| ${line} |`)].join("\n")];
}

/** Escapes help text for Markdown. Code spans are left as they are. */
function escaped(text: string): string {
  return text.replaceAll("\n", " ").replace(/`[^`]*`|[\\*<[~$]/g, (match) => (match.length > 1 ? match : `\\${match}`));
}
