// Applies daemon.json to the parsed command line. Each value goes through its flag's own parser, so a new flag needs
// nothing here unless Docker's file gives it another shape.

import type { Command, Option } from "commander";
import { errorText, invalid } from "../../../proto/base/errors.ts";
import { plural } from "../../../proto/base/text.ts";
import { type ConfigFile, keysOfFlag } from "../../config-file.ts";
import { asObject } from "../../docker/credentials/config-file.ts";

/** These flags select an action or the file itself. */
const COMMAND_LINE_ONLY = new Set(["config-file", "validate", "version"]);

/** Converts the structured values of Docker's file to flag values. */
const CONVERTERS: Readonly<Record<string, (value: unknown) => unknown>> = {
  "default-ulimit": (value) => (Array.isArray(value) ? value : ulimitTexts(value)),
  "default-address-pool": (value) => (Array.isArray(value) ? value.map(poolText) : value),
};

/** As with dockerd, an unknown key is an error, and so is a setting that is also given as a flag. */
export function applyConfigFile(command: Command, { path, settings }: ConfigFile): void {
  const options = new Map(
    command.options
      .filter((option) => !COMMAND_LINE_ONLY.has(option.name()))
      .flatMap((option) => keysOfFlag(option.name()).map((key) => [key, option] as const)),
  );
  const unknown = Object.keys(settings).filter((key) => !options.has(key));
  if (unknown.length > 0) {
    const known = [...new Set(options.values())]
      .filter(({ hidden }) => !hidden)
      .map((option) => keysOfFlag(option.name())[0])
      .sort();
    const names = unknown.map((key) => JSON.stringify(key)).join(", ");
    throw invalid(`${path}: unknown ${plural(unknown.length, "key")} ${names}; the keys are ${known.join(", ")}`);
  }
  for (const [key, option] of options) {
    const value = settings[key] ?? "";
    // Docker's example file lists unset keys with empty values.
    if (value === "" || (typeof value === "object" && Object.keys(value).length === 0)) continue;
    try {
      setOption(command, option, value);
    } catch (error) {
      throw invalid(`${path}: "${key}": ${errorText(error)}`);
    }
  }
}

function setOption(command: Command, option: Option, value: unknown): void {
  const attribute = option.attributeName();
  const source = command.getOptionValueSource(attribute);
  if (source === "cli") throw invalid(`it is also set by the flag --${option.name()}; remove one of them`);
  if (source === "config") throw invalid(`it is also set as "${keysOfFlag(option.name())[0]}"; remove one of them`);
  if (option.isBoolean()) {
    if (typeof value !== "boolean") throw invalid("it must be true or false");
    if (value) command.setOptionValueWithSource(attribute, true, "config");
    return;
  }
  const converted = CONVERTERS[option.name()]?.(value) ?? value;
  let parsed: unknown = command.getOptionValue(attribute);
  for (const item of Array.isArray(converted) ? converted : [converted])
    parsed = option.parseArg === undefined ? textOf(item) : option.parseArg(textOf(item), parsed);
  if (Array.isArray(converted) && !Array.isArray(parsed)) throw invalid("it takes one value, not a list");
  command.setOptionValueWithSource(attribute, parsed, "config");
}

function textOf(value: unknown): string {
  if (typeof value === "string" || typeof value === "number") return String(value);
  if (typeof value === "boolean") throw invalid(`it must be a string or a number, not ${value}`);
  throw invalid("it must be a string, a number or a list of strings");
}

/** Converts {"nofile": {"Name": "nofile", "Soft": 1024, "Hard": 4096}}. */
function ulimitTexts(value: unknown): readonly string[] {
  return Object.entries(asObject(value, "it")).map(([key, limit]) => {
    const { name = key, soft, hard } = fieldsOf(limit, { required: ["soft", "hard"], optional: ["name"] });
    return `${name}=${soft}:${hard}`;
  });
}

/** Converts {"base": "10.10.0.0/16", "size": 24}. */
function poolText(pool: unknown): string {
  if (typeof pool === "string") return pool;
  const { base, size } = fieldsOf(pool, { required: ["base", "size"], optional: [] });
  return `base=${base},size=${size}`;
}

/** Field names are case-insensitive, as in Docker. */
function fieldsOf(
  value: unknown,
  { required, optional }: Readonly<Record<"required" | "optional", readonly string[]>>,
): Readonly<Record<string, string | undefined>> {
  const fields = Object.fromEntries(
    Object.entries(asObject(value, "an entry")).map(([name, field]) => [name.toLowerCase(), textOf(field)]),
  );
  const unknown = Object.keys(fields).find((name) => !required.includes(name) && !optional.includes(name));
  if (unknown !== undefined) throw invalid(`an entry has the unknown field ${JSON.stringify(unknown)}`);
  if (required.some((name) => fields[name] === undefined))
    throw invalid(`each entry needs ${required.map((name) => `"${name}"`).join(" and ")}`);
  return fields;
}
