// Generic checks for strings, lists, maps and numbers. Each error names the field, shows the value and says what would
// be valid. Pure.

import { SwarmError } from "../../../proto/base/errors.ts";
import { isFreeText, shownValue } from "../../../proto/model/service/hidden-values.ts";

/** An untrusted value and its path, such as "task.container.env[2]". */
export interface Field<T> {
  readonly path: string;
  readonly value: T;
}

/** Builds the InvalidArgument error `path "value" is not valid: expected`. The path is also in the `field` detail. */
export function invalidField({ path, value }: Field<unknown>, expected: string): SwarmError {
  const shown = typeof value === "string" && isFreeText(path) ? shownValue(path, value) : value;
  return fieldError(path, `${path} ${show(shown)} is not valid: ${expected}`);
}

/** Builds an InvalidArgument error for a field, with a custom message. */
export function fieldError(path: string, message: string): SwarmError {
  return new SwarmError("InvalidArgument", message, { details: { field: path } });
}

/** Requires at most `max` UTF-16 code units and no NUL characters. */
export function checkText(field: Field<string>, max: number): void {
  if (field.value.length > max) throw invalidField(field, `it must be at most ${max} characters`);
  if (field.value.includes("\0")) throw invalidField(field, "it must not contain a NUL character");
}

/** Requires the text to be empty or match the pattern. `expected` describes the format. */
export function checkFormat(field: Field<string>, form: { readonly pattern: RegExp; readonly expected: string }): void {
  if (field.value !== "" && !form.pattern.test(field.value)) throw invalidField(field, form.expected);
}

/** Requires at most `max` items, and checks each. */
export function checkList<T>(field: Field<readonly T[]>, max: number, check: (item: Field<T>) => void): void {
  if (field.value.length > max)
    throw fieldError(field.path, `${field.path} has ${field.value.length} items; the maximum is ${max}`);
  field.value.forEach((value, index) => check({ path: `${field.path}[${index}]`, value }));
}

/** Requires at most `max` entries, with keys of 1 to 256 characters and values of at most `valueMax`. */
export function checkMap(
  field: Field<Readonly<Record<string, string>>>,
  bounds: { readonly max: number; readonly valueMax: number; readonly allowsEmptyKey?: true },
): void {
  const entries = Object.entries(field.value);
  if (entries.length > bounds.max)
    throw fieldError(field.path, `${field.path} has ${entries.length} entries; the maximum is ${bounds.max}`);
  for (const [key, value] of entries) {
    const name = { path: `${field.path} key`, value: key };
    if (key === "" && bounds.allowsEmptyKey !== true) throw invalidField(name, "a key must not be empty");
    checkText(name, KEY_MAX);
    checkText({ path: `${field.path}[${show(key)}]`, value }, bounds.valueMax);
  }
}

/** Requires an integer in [min, max]. */
export function checkNumber(field: Field<number>, range: { readonly min: number; readonly max: number }): void {
  if (!Number.isSafeInteger(field.value) || field.value < range.min || field.value > range.max)
    throw invalidField(field, `it must be a whole number from ${range.min} to ${range.max}`);
}

/** Requires a value of a generated enum. */
export function checkEnum<T extends number>(field: Field<T>, values: Readonly<Record<string, T>>): void {
  if (!Object.values(values).includes(field.value))
    throw invalidField(
      field,
      `it must be one of ${Object.keys(values)
        .map((name) => name.toLowerCase().replaceAll("_", "-"))
        .join(", ")}`,
    );
}

/** Throws for the first item with a duplicate key. */
export function checkUnique<T>(
  field: Field<readonly T[]>,
  keyOf: (item: T) => string,
  message: (key: string) => string,
): void {
  const seen = new Set<string>();
  field.value.forEach((item, index) => {
    const key = keyOf(item);
    if (seen.has(key)) throw fieldError(`${field.path}[${index}]`, message(key));
    seen.add(key);
  });
}

const KEY_MAX = 256;
const SHOWN_MAX = 80;

function show(value: unknown): string {
  const text = JSON.stringify(value);
  return text.length <= SHOWN_MAX ? text : `${text.slice(0, SHOWN_MAX)}... (${text.length} characters)`;
}
