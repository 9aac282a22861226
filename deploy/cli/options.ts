// Pieces that many verbs share: repeatable flags, filters, KEY=VALUE lists.

import { type Command, Option } from "commander";
import { SwarmError } from "../../proto/base/errors.ts";
import { parseInteger } from "../../proto/base/integer.ts";
import { parsePair } from "../../proto/fields/text-forms.ts";
import type { Filter } from "../../proto/gen/control.ts";
import { requestFilters } from "../../proto/model/filters.ts";
import { parseEnvFile } from "../../proto/parse/env-file.ts";
import { readLines } from "./text.ts";
import { UsageError } from "./usage.ts";

/** For commander: gathers a flag that may be given many times. */
export function collect(value: string, previous: readonly string[] | undefined): readonly string[] {
  return [...(previous ?? []), value];
}

/** For commander: keeps a value as it was typed when `read` can read it, so that it is refused by its flag. */
export function readableBy(read: (value: string) => unknown): (value: string) => string {
  return (value) => {
    read(value);
    return value;
  };
}

/** A whole number in a range. Throws InvalidArgument naming the flag. */
export function wholeNumber(
  text: string,
  range: { readonly flag: string; readonly min: number; readonly max: number },
): number {
  return parseInteger(text, range.flag, range);
}

/** `collect`, for --filter. Throws InvalidArgument for what is no KEY=VALUE. */
export function collectFilter(value: string, previous: readonly string[] | undefined): readonly string[] {
  filtersOf([value]);
  return collect(value, previous);
}

/** `--filter name=web --filter label=a=b` as requests carry them. */
export function filtersOf(given: readonly string[] | undefined): readonly Filter[] {
  const values = new Map<string, string[]>();
  for (const text of given ?? []) {
    const at = text.indexOf("=");
    if (at <= 0) throw new SwarmError("InvalidArgument", `invalid filter "${text}": it must be KEY=VALUE`);
    const key = text.slice(0, at).trim().toLowerCase();
    values.set(key, [...(values.get(key) ?? []), text.slice(at + 1).trim()]);
  }
  return requestFilters(values);
}

/** KEY=VALUE (or KEY alone, which is empty) as an object; a later one wins. */
export function labelsOf(given: readonly string[] | undefined): Record<string, string> {
  return Object.fromEntries((given ?? []).map(parsePair));
}

/** KEY=VALUE entries of --env; KEY alone takes the value from this shell and is left out when that has none. */
export function envOf(
  given: readonly string[] | undefined,
  shell: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  return (given ?? []).flatMap((text) => {
    if (text.includes("=") && !text.startsWith("=")) return [text];
    if (text === "" || text.startsWith("="))
      throw new SwarmError("InvalidArgument", `invalid environment variable: ${text}`);
    const value = shell[text];
    if (value?.includes("\uFFFD") === true)
      throw new SwarmError("InvalidArgument", `the value of ${text} in this shell is not UTF-8: convert it first`);
    return value === undefined ? [] : [`${text}=${value}`];
  });
}

/** The variables of --env-file: one KEY=VALUE a line, # begins a comment line. */
export function envFile(path: string, shell: Readonly<Record<string, string | undefined>>): readonly string[] {
  const invalidName = (line: number, name: string): Error =>
    new SwarmError(
      "InvalidArgument",
      `poorly formatted environment: line ${line} of ${path}: variable '${name}' is empty or contains whitespaces`,
    );
  return parseEnvFile(readLines(path, "--env-file"), invalidName).flatMap(([name, value]) =>
    value === undefined ? envOf([name], shell) : [`${name}=${value}`],
  );
}

/** Of --env-file and --env together; of two with one name the later counts. */
export function variablesOf(
  flags: { readonly env?: readonly string[]; readonly envFile?: readonly string[] },
  shell: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  return [...(flags.envFile ?? []).flatMap((path) => envFile(path, shell)), ...envOf(flags.env, shell)];
}

/** A flag that is on or off, and that may be set back: `--tty=false` of a service that has one. */
export function addSwitch(command: Command, option: { readonly flag: string; readonly help: string }): Command {
  const long = /--([a-z-]+)/.exec(option.flag)?.[1] ?? "";
  return command.option(option.flag, option.help).addOption(new Option(`--no-${long}`).hideHelp());
}

/** Flags of Docker's for what is not here, "--isolation <value>", with the reason that who gives one is told. */
export function addAbsentFlags(command: Command, reasons: Readonly<Record<string, string>>, exitCode = 1): Command {
  for (const [form, why] of Object.entries(reasons)) {
    const name = new Option(form).long ?? form;
    const refuse = (): never => {
      throw new UsageError(undefined, `${name} is not supported: ${why}`, exitCode);
    };
    command.addOption(new Option(form).argParser(refuse).hideHelp());
  }
  return command;
}

/** `--format` and friends are the same everywhere. */
export const FORMAT_HELP = "Format output: 'table', 'table TEMPLATE', 'json', or a Go template";
