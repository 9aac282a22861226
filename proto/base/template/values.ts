// Go's view of JSON values in a template: truth, fields, iteration and printing.

import { invalid } from "./syntax.ts";

/** As in Go, zero values are false. */
export function isTrue(value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0;
  if (typeof value === "object" && value !== null) return Object.keys(value).length > 0;
  return Boolean(value);
}

/** Throws InvalidArgument for a field that cannot exist. */
export function field(value: unknown, name: string): unknown {
  if (value === undefined) throw invalid(`can't evaluate field ${name} of a missing field`);
  if (typeof value !== "object" || value === null) throw invalid(`can't evaluate field ${name} in a ${typeof value}`);
  const found = member(value, name);
  if (found === undefined) {
    // A key that differs only in case is a typo. Any other missing key is an empty field.
    const near = Object.keys(value).find((key) => key.toLowerCase() === name.toLowerCase());
    if (near !== undefined) throw invalid(`can't evaluate field ${name}: did you mean .${near}?`);
  }
  return found;
}

export function member(value: unknown, key: string): unknown {
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, key)) return undefined;
  return (value as Record<string, unknown>)[key];
}

/** Yields list items by index, object entries sorted by key, or the integers below a number. */
export function* itemsOf(value: unknown): Generator<readonly [key: string | number, item: unknown]> {
  if (typeof value === "number") for (let index = 0; index < value; index += 1) yield [index, index];
  else if (Array.isArray(value)) yield* value.entries();
  else if (typeof value === "object" && value !== null)
    yield* Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
}

/** Formats a value as Go does. A missing field prints as empty. */
export function formatValue(value: unknown): string {
  if (value === undefined) return "";
  if (typeof value === "function") throw invalid(".Label requires a label name");
  if (value === null) return "<no value>";
  if (Array.isArray(value)) return `[${value.map(formatValue).join(" ")}]`;
  if (typeof value === "object")
    return `map[${[...itemsOf(value)].map(([key, item]) => `${key}:${formatValue(item)}`).join(" ")}]`;
  return typeof value === "string" ? value : JSON.stringify(value);
}

/** Limits padding so that a template cannot exhaust memory. */
const WIDTH_MAX = 1_000;

export function widthOf(value: unknown): number {
  const width = Number(value);
  if (width >= 0 && width <= WIDTH_MAX) return width;
  throw invalid(`invalid width ${formatValue(value)}: the maximum is ${WIDTH_MAX}`);
}

/** Limits concatenation in characters, because a template could double a string repeatedly. */
const TEXT_MAX = 1_048_576;

/** Stops at the first value that makes the result too long. */
export function joined(values: Iterable<unknown>, separator: string): string {
  const texts: string[] = [];
  let length = 0;
  for (const value of values) {
    const text = formatValue(value);
    length += text.length + separator.length;
    if (length > TEXT_MAX) throw invalid(`the result is longer than ${TEXT_MAX} characters`);
    texts.push(text);
  }
  return texts.join(separator);
}
