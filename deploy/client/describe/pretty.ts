// Formats `inspect --pretty` output: names with values or indented groups. Empty values are omitted.

import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { padToWidth } from "./width.ts";

export type Section = readonly [name: string, value: string | readonly string[] | readonly Section[]];

const COLUMN = 20;

export function pretty(sections: readonly Section[], indent = ""): string {
  return sections.map(([name, value]) => section(name, value, indent)).join("");
}

function section(name: string, value: Section[1], indent: string): string {
  if (typeof value === "string")
    return value === "" ? "" : `${padToWidth(`${indent}${name}:`, COLUMN)} ${sanitizeText(value)}\n`;
  if (value.length === 0) return "";
  if (isLines(value))
    return `${indent}${name}:\n${value.map((line) => `${indent} - ${sanitizeText(line)}\n`).join("")}`;
  const inner = pretty(value, `${indent} `);
  return inner === "" ? "" : `${indent}${name}:\n${inner}`;
}

export function isLines(value: readonly string[] | readonly Section[]): value is readonly string[] {
  return typeof value[0] === "string";
}
