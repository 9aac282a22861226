// The functions of every template: Go's predefined ones, and those that Docker adds.

import { printf } from "./printf.ts";
import type { TemplateFunction } from "./syntax.ts";
import { formatValue, isTrue, joined, member, widthOf } from "./values.ts";

export type Functions = Readonly<Record<string, TemplateFunction>>;

export const FUNCTIONS: Functions = {
  json: ([value]) => JSON.stringify(value ?? null),
  upper: ([value]) => formatValue(value).toUpperCase(),
  lower: ([value]) => formatValue(value).toLowerCase(),
  title: ([value]) => formatValue(value).replace(/\b\w/g, (letter) => letter.toUpperCase()),
  // Docker's CLI has `join LIST SEPARATOR`, and its services have `join SEPARATOR TEXT...`.
  join: ([first, ...rest]) =>
    Array.isArray(first) ? joined(first, formatValue(rest[0])) : joined(rest.flat(), formatValue(first)),
  split: ([text, separator]) => formatValue(text).split(formatValue(separator)),
  truncate: ([text, length]) => formatValue(text).slice(0, Number(length)),
  pad: ([text, before, after]) => " ".repeat(widthOf(before)) + formatValue(text) + " ".repeat(widthOf(after)),

  print,
  println: (args) => `${joined(args, " ")}\n`,
  printf: ([format, ...values]) => printf(formatValue(format), values),
  html: (args) => print(args).replace(/["&'<>]/g, (character) => HTML[character] ?? character),
  js: (args) => print(args).replace(/["'\\]|[&<=>\p{C}\u2028\u2029]/gu, javaScriptEscape),
  urlquery: (args) => print(args).replace(/[^\w.~-]/gu, queryEscape),
  len: ([value]) => (typeof value === "string" ? Buffer.byteLength(value) : lengthOf(value)),
  index: ([value, ...keys]) => keys.reduce(index, value),
  slice: ([value, from = 0, to]) => slice(value, Number(from), to === undefined ? undefined : Number(to)),
  eq: ([first, ...others]) => others.some((other) => isSame(first, other)),
  ne: ([first, second]) => !isSame(first, second),
  lt: (args) => order(args) < 0,
  gt: (args) => order(args) > 0,
  le: (args) => order(args) <= 0,
  ge: (args) => order(args) >= 0,
  not: ([value]) => !isTrue(value),
};

const HTML: Readonly<Record<string, string>> = { '"': "&#34;", "&": "&amp;", "'": "&#39;", "<": "&lt;", ">": "&gt;" };

/** Separates two values by a space if neither is a string. */
function print(args: readonly unknown[]): string {
  const isText = (value: unknown): boolean => typeof value === "string" || value === undefined;
  return joined(
    args.flatMap((value, at) => (isText(value) || isText(args[at - 1]) ? [value] : [" ", value])),
    "",
  );
}

function javaScriptEscape(character: string): string {
  if ("\"'\\".includes(character)) return `\\${character}`;
  return `\\u${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0")}`;
}

function queryEscape(character: string): string {
  return character === " " ? "+" : Buffer.from(character).toString("hex").toUpperCase().replace(/../g, "%$&");
}

function lengthOf(value: unknown): number {
  return Array.isArray(value) ? value.length : Object.keys(Object(value) as object).length;
}

/** As in Go, positions in a string count bytes. */
function index(value: unknown, key: unknown): unknown {
  return typeof value === "string" ? Buffer.from(value)[Number(key)] : member(value, formatValue(key));
}

function slice(value: unknown, from: number, to: number | undefined): unknown {
  return Array.isArray(value) ? value.slice(from, to) : Buffer.from(formatValue(value)).subarray(from, to).toString();
}

/** Our JSON omits empty fields, so a missing field equals every zero value. */
function isSame(first: unknown, second: unknown): boolean {
  return first === second || (first === undefined && !isTrue(second)) || (second === undefined && !isTrue(first));
}

/** Compares strings by their bytes. Unlike in Go, strings that are both numbers, such as slots, compare as numbers. */
function order([first, second]: readonly unknown[]): number {
  const difference = Number(first) - Number(second);
  if (typeof first !== "string" || typeof second !== "string" || !Number.isNaN(difference)) return difference;
  return Buffer.compare(Buffer.from(first), Buffer.from(second));
}
