// Readers for scalars and simple collections. Variables are interpolated here, when a string value is read, so keys are
// never interpolated. Forms that only Compose accepts ("3" for a number, true for a label) call `noteComposeOnly`.

import { durationNs, parseBytes } from "../../../../proto/base/units.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { type Named, ORIGIN, mapNamed, errorAt, setOwn, withErrorContext } from "../location.ts";
import { CHARACTERS_PER_VALUE, notGiven, variableAt } from "../read-context.ts";
import { printNs } from "../text/duration.ts";
import { interpolate } from "../text/interpolate.ts";
import type { Node } from "../text/tree.ts";
import {
  type Field,
  type Reader,
  extension,
  list,
  named,
  noteComposeOnly,
  oneOrList,
  pathOf,
  fieldError,
} from "./field.ts";
import { mustBeGiven } from "../usage.ts";

export function text(field: Field): string {
  const { node, reading } = field;
  if (node.kind !== "string")
    throw fieldError(field, `must be a string${"written" in node && node.kind !== "null" ? ": put it in quotes" : ""}`);
  const value = reading.interpolates && node.text.includes("$") ? interpolated(field, node.text) : node.text;
  reading.spend(node.at, Math.max(value.length, node.text.length) / CHARACTERS_PER_VALUE);
  return value;
}

function interpolated(field: Field, written: string): string {
  const { dialect, losses } = field.reading;
  return withErrorContext(field.node.at, `error while interpolating ${pathOf(field)}`, () =>
    interpolate(written, {
      dialect,
      onAlternative: () => noteComposeOnly(field),
      lookUp: (name) => variableAt(field.node.at, name, field.reading),
      missing: (name) => {
        if (mustBeGiven(field.reading, name)) throw errorAt(undefined, notGiven(name));
        // The lookup has already added the loss that explains why the variable is unset.
        if (field.reading.lossOfUnset(name) !== undefined) return;
        losses.add(field.node.at, {
          setting: name,
          service: field.path[0] === "services" ? field.path[1] : undefined,
          message: `variable ${name} is not set, so it is empty: set it, or write \${${name}:-} if it is optional`,
        });
      },
    }),
  );
}

/** Reads a string or a number as a string. */
export function word(field: Field): string {
  const { node, reading } = field;
  if (node.kind !== "number" && node.kind !== "date") return text(field);
  if (node.text !== node.written)
    reading.hints.add(
      node.at,
      asWarning("read-as-written", `${node.written} is read as ${node.text}: put it in quotes to keep it`),
    );
  return node.text;
}

/** A number that `docker stack` accepts only in quotes. */
export function quantity(field: Field): string {
  if (field.node.kind !== "number") return text(field);
  noteComposeOnly(field);
  return field.node.text;
}

/** The source text of a number or a boolean. `docker stack` accepts a string for one only if it contains a variable. */
function scalarText(field: Field): string {
  const { node } = field;
  if (node.kind !== "string") return "text" in node ? node.text : "";
  if (!node.text.includes("$")) noteComposeOnly(field);
  return text(field);
}

function typeError(field: Field, { kind, value }: { readonly kind: string; readonly value: string }): Error {
  return fieldError(field, `must be ${kind}${field.node.kind === "string" ? `, not "${value.slice(0, 60)}"` : ""}`);
}

export function flag(field: Field): boolean {
  const value = scalarText(field);
  if (/^(true|yes|y|on)$/i.test(value)) return true;
  if (/^(false|no|n|off)$/i.test(value)) return false;
  throw typeError(field, { kind: "a boolean", value });
}

export function number(field: Field): number {
  const value = scalarText(field);
  if (/^[-+.\de]+$/i.test(value) && Number.isFinite(Number(value))) return Number(value);
  throw typeError(field, { kind: "a number", value });
}

export function integer(field: Field): number {
  const value = number(field);
  if (!Number.isInteger(value)) throw fieldError(field, "must be an integer");
  return value;
}

export function count(field: Field): number {
  const value = integer(field);
  if (value < 0 || value >= 2 ** 32) throw fieldError(field, `must be from 0 to ${2 ** 32 - 1}`);
  return value;
}

/** Permission bits. A string is octal, except that `docker stack` reads one with a variable as decimal. */
export function fileMode(field: Field): number {
  const { node, reading } = field;
  if (node.kind !== "string" || (reading.dialect === "stack" && node.text.includes("$"))) return count(field);
  noteComposeOnly(field);
  const value = text(field);
  if (!/^(0o)?[0-7]{1,6}$/.test(value)) throw typeError(field, { kind: "an octal number such as 0440", value });
  return Number.parseInt(value.replace("o", ""), 8);
}

export function duration(field: Field): string {
  const value = field.node.kind === "number" ? "" : text(field);
  const ns = durationNs(value, "compose");
  if (ns === undefined)
    throw fieldError(field, "Does not match format 'duration': use a value such as 10s, 1m30s or 500ms");
  if (/[dw]/.test(value)) noteComposeOnly(field);
  return printNs(ns);
}

/** Reads a size and returns its number of bytes as a string. */
export function size(read: Reader<string>): Reader<string> {
  return (field) => {
    const value = read(field);
    if (value !== "-1") return String(withErrorContext(field.node.at, pathOf(field), () => parseBytes(value)));
    noteComposeOnly(field);
    return value;
  };
}

export function oneOf<const T extends string>(...choices: readonly T[]): Reader<T> {
  return (field) => {
    const value = text(field);
    const choice = choices.find((each) => each === value);
    if (choice === undefined) throw fieldError(field, `must be one of the following: "${choices.join('", "')}"`);
    return choice;
  };
}

/** `docker stack` rejects duplicate items, and Compose removes them. */
export function unique<T>(read: Reader<readonly T[]>): Reader<readonly T[]> {
  return (field) => {
    const all = read(field);
    const once = [...new Set(all)];
    if (once.length < all.length) noteComposeOnly(field);
    return once;
  };
}

export const texts: Reader<readonly string[]> = unique(list(text));
export const textOrTexts: Reader<readonly string[]> = unique(oneOrList(text));

/** Reads a list of strings that is the short form of a mapping. */
export function listed<T>(field: Field, entryOf: (text: string) => readonly [string, T]): Named<T> {
  const keys = new Map<string, Node>();
  const values: Record<string, T> = { [ORIGIN]: { at: field.node.at, keys, kind: "names" } };
  const replaced = new Set<string>();
  const isDuplicate = list((item) => {
    const [key, value] = entryOf(text(item));
    if (keys.has(key)) replaced.add(JSON.stringify([key, values[key]]));
    keys.set(key, item.node);
    setOwn(values, key, value);
    return replaced.size > 0 && replaced.has(JSON.stringify([key, value]));
  })(field);
  if (isDuplicate.includes(true)) noteComposeOnly(field);
  return values;
}

const variablesByName = named((field): string | null => {
  const { node } = field;
  if (!("text" in node)) throw fieldError(field, "must be a string, number, boolean or null");
  if (node.kind !== "boolean") return node.kind === "null" ? null : word(field);
  noteComposeOnly(field);
  return node.text;
});

/** Reads a mapping or a list of KEY=VALUE. A key without a value is null. */
export function variables(field: Field): Named<string | null> {
  if (field.node.kind !== "list") return variablesByName(field);
  return listed(field, (entry) => {
    const at = entry.indexOf("=");
    return at < 0 ? [entry, null] : [entry.slice(0, at), entry.slice(at + 1)];
  });
}

export function labels(field: Field): Named<string> {
  return mapNamed(variables(field), (value) => value ?? "");
}

export const options: Reader<Named<string>> = named(word);

/** For values that are only printed and never interpreted. */
export function anything(field: Field): unknown {
  const { node } = field;
  switch (node.kind) {
    case "mapping":
      return named(anything)(field);
    case "list":
      return list(anything)(field);
    case "string":
      return text(field);
    case "number":
      return Number(node.text);
    case "boolean":
      return node.text === "true";
    case "date":
      return node.text.replace(/ (\S+) (...)(..) .*/, "T$1$2:$3").replace("+00:00", "Z");
    case "null":
      return null;
  }
}

/** For unknown keys in mappings where `docker stack` ignores them. A misspelled one, such as `subpath`, would be lost. */
export function ignoredKey(field: Field): undefined {
  const key = String(field.path.at(-1));
  if (field.reading.dialect === "compose") extension(anything)(field);
  else if (!key.startsWith("x-"))
    field.reading.losses.add(field.node.at, { setting: key, message: `${key} is ignored: unknown key` });
  return undefined;
}
