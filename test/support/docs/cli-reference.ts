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
/** An option that this many commands on several pages have with the same text is described only in the index. */
const MIN_COMMON_USES = 6;

/** Returns the pages by file name. `regenerate` is the command that the index names for updating it. */
export async function cliReference(regenerate: string): Promise<ReadonlyMap<string, string>> {
  const program = await loadProgram();
  const common = commonOptions(program);
  const groups = visibleCommands(program).filter(isGroup);
  const others = visibleCommands(program).filter((each) => !isGroup(each) && documentedAs(each) === each);
  const groupPages = groups.map((group): [string, string] => {
    const [, ...below] = commandTree(group);
    return [
      pageOf(group),
      page(pathOf(group), [
        escaped(group.description()),
        ...subcommands(group),
        ...examples(group),
        ...sections(below, common),
      ]),
    ];
  });
  const index = [
    `To update these pages, run \`${regenerate}\`. The daemon's flags are in [tsswarmd](tsswarmd.md).`,
    ...details(program),
    "## Common options",
    ...list([...common]),
  ];
  return new Map([
    ["README.md", page("CLI reference", index)],
    ...groupPages,
    [
      OTHER_PAGE,
      page(
        "Other commands",
        sections(
          others,
          common,
          groups.flatMap((group) => commandTree(group)),
        ),
      ),
    ],
    ["tsswarmd.md", page("tsswarmd", [...details(daemonCommand()), "See also [daemon flags](../daemon.md)."])],
  ]);
}

function page(title: string, blocks: readonly string[]): string {
  return `${[`# ${title}`, "This page is generated.", ...blocks].join("\n\n")}\n`;
}

/** Returns the list items of the common options. A flag with two common meanings is left out, because commands only name it. */
function commonOptions(program: Command): ReadonlySet<string> {
  const uses = commandTree(program)
    .filter((command) => documentedAs(command) === command)
    .flatMap((command) => visibleOptions(command).map((option) => ({ option, page: pageOf(command) })));
  const frequent = [...Map.groupBy(uses, ({ option }) => optionItem(option)).values()]
    .filter((same) => same.length >= MIN_COMMON_USES && new Set(same.map((use) => use.page)).size > 1)
    .flatMap((same) => same.map((use) => use.option));
  const hasOneMeaning = (option: Option): boolean =>
    frequent.every((other) => other.long !== option.long || other.description === option.description);
  return new Set(frequent.filter(hasOneMeaning).map(optionItem).toSorted());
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

/** `elsewhere` has commands on other pages whose options these may refer to, as `up` does to `stack deploy`. */
function sections(
  commands: readonly Command[],
  common: ReadonlySet<string>,
  elsewhere: readonly Command[] = [],
): readonly string[] {
  return commands.flatMap((command, index) => [
    `## ${pathOf(command)}`,
    ...details(command, [...commands.slice(0, index), ...elsewhere], common),
  ]);
}

/** `earlier` has the commands whose options this one may refer to. */
function details(
  command: Command,
  earlier: readonly Command[] = [],
  common: ReadonlySet<string> = new Set(),
): readonly string[] {
  const aliases = otherNames(command);
  const args = command.registeredArguments.filter(({ description }) => description !== "");
  const inIndex = visibleOptions(command).filter((option) => common.has(optionItem(option)));
  const rest = visibleOptions(command).filter((option) => !inIndex.includes(option));
  const shared = sharedOptions(rest, earlier);
  const own = rest.filter((option) => shared?.options.includes(option) !== true);
  return [
    escaped(command.description()),
    `\`${usageOf(command)}\``,
    ...(aliases.length === 0 ? [] : [`Aliases: ${aliases.map((alias) => `\`${alias}\``).join(", ")}`]),
    ...list([
      ...args.map((each) => item(`\`${each.name().toUpperCase()}\``, each.description)),
      ...own.map(optionItem),
    ]),
    ...(shared === undefined ? [] : [sharedLine(shared)]),
    ...(inIndex.length === 0 ? [] : [`[Common options](README.md#common-options): ${flagList(inIndex)}`]),
    ...subcommands(command),
    ...examples(command),
  ];
}

/** An alias in the command's own group is given without the group: `list` for `tsswarm service ls`. */
function otherNames(command: Command): readonly string[] {
  const group = command.parent === null ? "" : `${pathOf(command.parent)} `;
  return aliasesOf(command)
    .filter((alias) => alias !== pathOf(command))
    .map((alias) => (alias.startsWith(group) ? alias.slice(group.length) : alias));
}

function examples(command: Command): readonly string[] {
  const lines = exampleLines(command);
  return lines.length === 0 ? [] : [["```sh", ...lines, "```"].join("\n")];
}

interface SharedOptions {
  readonly source: Command;
  readonly options: readonly Option[];
  /** The options that are the same except that only `source` has a default, as an update keeps the current value. */
  readonly withoutDefault: readonly Option[];
}

/** Finds the first of the earlier commands that have the most of `candidates` with the same flags and text. */
function sharedOptions(candidates: readonly Option[], earlier: readonly Command[]): SharedOptions | undefined {
  return earlier
    .map((source) => {
      const items = visibleOptions(source).map(optionItem);
      const withoutDefault = candidates.filter((option) =>
        items.some(
          (each) => each.replace(/ \(default [^()]*\)$/, "") === optionItem(option) && each !== optionItem(option),
        ),
      );
      const options = candidates.filter(
        (option) => items.includes(optionItem(option)) || withoutDefault.includes(option),
      );
      return { source, options, withoutDefault };
    })
    .filter(({ options }) => options.length >= MIN_SHARED_OPTIONS)
    .toSorted((a, b) => b.options.length - a.options.length)[0];
}

function sharedLine({ source, options, withoutDefault }: SharedOptions): string {
  const same = options.filter((option) => !withoutDefault.includes(option));
  return [
    ...(same.length === 0 ? [] : [`It shares these options with ${link(source, pathOf(source))}: ${flagList(same)}.`]),
    ...(withoutDefault.length === 0
      ? []
      : [`These are as in ${link(source, pathOf(source))}, but have no default: ${flagList(withoutDefault)}.`]),
  ].join("\n\n");
}

function flagList(options: readonly Option[]): string {
  return options.map((option) => `\`${option.long ?? option.flags}\``).join(", ");
}

/** The index describes each command, except shortcuts. A group only links to its commands, because their sections follow. */
function subcommands(command: Command): readonly string[] {
  return commandGroups(command).flatMap(([title, commands]) => {
    if (command.parent !== null) return [`${title}: ${commands.map((each) => link(each)).join(", ")}`];
    const shortcuts = commands.filter((each) => documentedAs(each) !== each);
    const described = commands.filter((each) => !shortcuts.includes(each));
    return [
      `## ${title}`,
      ...list(described.map((each) => item(link(each), each.description()))),
      ...(shortcuts.length === 0 ? [] : [`Shortcuts: ${shortcuts.map((each) => link(each)).join(", ")}`]),
    ];
  });
}

function optionItem(option: Option): string {
  const choices = option.argChoices ?? [];
  const isListed = choices.every((choice) => option.description.includes(choice));
  const values = isListed ? "" : ` (${choices.join(", ")})`;
  return item(`\`${flagText(option).trim().replace(/ +/g, " ")}\``, option.description + values + defaultText(option));
}

function link(command: Command, text = command.name()): string {
  const target = documentedAs(command);
  return `[${text}](${pageOf(target)}#${pathOf(target).replaceAll(" ", "-")})`;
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
