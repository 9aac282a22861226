// Flag helpers that many commands share: repeatable flags, filters and KEY=VALUE lists.

import { type Command, Option } from "commander";
import { invalid } from "../../proto/base/errors.ts";
import { parseInteger } from "../../proto/base/integer.ts";
import { parsePair } from "../../proto/fields/text-forms.ts";
import type { Filter } from "../../proto/gen/control.ts";
import { parseEnvFile } from "../../proto/parse/env-file.ts";
import { REPLACEMENT } from "../../proto/base/text-file.ts";
import { readLines } from "./text.ts";
import { UsageError } from "./usage.ts";

export interface PruneOptions {
  readonly all?: boolean;
  readonly filter?: readonly string[];
  readonly force?: boolean;
}

export function showValuesOption(): Option {
  return new Option("--show-values", "Show the values of variables, commands, labels and options in differences");
}

/** A commander parser that collects the values of a repeatable flag. */
export function collect(value: string, previous: readonly string[] | undefined): readonly string[] {
  return [...(previous ?? []), value];
}

/**
 * Returns a commander parser that validates a value with `read` and leaves it unchanged, so that the error names the
 * flag.
 */
export function validatedBy(read: (value: string) => unknown): (value: string) => string {
  return (value) => {
    read(value);
    return value;
  };
}

/** Parses an integer in a range. Throws InvalidArgument naming the flag. */
export function parseIntegerFlag(
  text: string,
  range: { readonly flag: string; readonly min: number; readonly max: number },
): number {
  return parseInteger(text, range.flag, range);
}

/** Like `collect`, for --filter. Throws InvalidArgument unless the value is KEY=VALUE. */
export function collectFilter(value: string, previous: readonly string[] | undefined): readonly string[] {
  filtersOf([value]);
  return collect(value, previous);
}

export function filterOption(keys: string): Option {
  const help = `Filter output based on conditions provided (${keys})`;
  return new Option("-f, --filter <filter>", help).argParser(collectFilter);
}

/** Converts `--filter name=web --filter label=a=b` to request filters. */
export function filtersOf(given: readonly string[] | undefined): readonly Filter[] {
  const values = new Map<string, string[]>();
  for (const text of given ?? []) {
    const at = text.indexOf("=");
    if (at <= 0) throw invalid(`invalid filter "${text}": it must be KEY=VALUE`);
    const key = text.slice(0, at).trim().toLowerCase();
    values.set(key, [...(values.get(key) ?? []), text.slice(at + 1).trim()]);
  }
  return [...values].map(([key, each]) => ({ key, values: each }));
}

/** Converts KEY=VALUE entries to an object. A bare KEY has an empty value, and later entries win. */
export function labelsOf(given: readonly string[] | undefined): Record<string, string> {
  return Object.fromEntries((given ?? []).map(parsePair));
}

/** Resolves --env entries. A bare KEY takes its value from the environment and is omitted if unset. */
export function envOf(
  given: readonly string[] | undefined,
  shell: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  return (given ?? []).flatMap((text) => {
    if (text.includes("=") && !text.startsWith("=")) return [text];
    if (text === "" || text.startsWith("=")) throw invalid(`invalid environment variable: ${text}`);
    const value = shell[text];
    if (value?.includes(REPLACEMENT) === true)
      throw invalid(`the value of ${text} in this shell is not UTF-8: convert it first`);
    return value === undefined ? [] : [`${text}=${value}`];
  });
}

/** Reads an --env-file, which has one KEY=VALUE per line. Lines starting with # are comments. */
export function envFile(path: string, shell: Readonly<Record<string, string | undefined>>): readonly string[] {
  const invalidName = (line: number, name: string): Error =>
    invalid(
      `poorly formatted environment: line ${line} of ${path}: variable '${name}' is empty or contains whitespaces`,
    );
  return parseEnvFile(readLines(path, "--env-file"), invalidName).flatMap(([name, value]) =>
    value === undefined ? envOf([name], shell) : [`${name}=${value}`],
  );
}

/** Combines --env-file and --env. The later of two entries with the same name wins. */
export function variablesOf(
  flags: { readonly env?: readonly string[]; readonly envFile?: readonly string[] },
  shell: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  return [...(flags.envFile ?? []).flatMap((path) => envFile(path, shell)), ...envOf(flags.env, shell)];
}

/** Adds a boolean flag that can also be turned off explicitly, as in `--tty=false`. */
export function addSwitch(command: Command, option: { readonly flag: string; readonly help: string }): Command {
  const long = /--([a-z-]+)/.exec(option.flag)?.[1] ?? "";
  return command.option(option.flag, option.help).addOption(new Option(`--no-${long}`).hideHelp());
}

/**
 * Adds hidden Docker flags that fail as unsupported. `reasons` maps a form such as "--isolation <value>" to its
 * explanation.
 */
export function addUnsupportedFlags(
  command: Command,
  reasons: Readonly<Record<string, string>>,
  exitCode = 1,
): Command {
  for (const [form, why] of Object.entries(reasons)) {
    const name = new Option(form).long ?? form;
    const refuse = (): never => {
      throw new UsageError(undefined, `${name} is not supported: ${why}`, exitCode);
    };
    command.addOption(new Option(form).argParser(refuse).hideHelp());
  }
  return command;
}

/** The help text of `--format`. */
export const FORMAT_HELP = "Format output: 'table', 'table TEMPLATE', 'json', or a Go template";
