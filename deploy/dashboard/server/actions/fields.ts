// Checks the types and sizes of the fields that a page sent.

import { invalid } from "../../../../proto/base/errors.ts";
import { printBytes } from "../../../../proto/base/units.ts";

export type Fields = Readonly<Record<string, unknown>>;

export const VALUE_BYTES_MAX: number = 128 * 1_024;
const NAME_BYTES_MAX = 1_024;
const ENTRIES_MAX = 1_000;

export function text(value: unknown, what: string, bytesMax: number = NAME_BYTES_MAX): string {
  if (typeof value !== "string") throw malformed();
  if (Buffer.byteLength(value) > bytesMax) throw invalid(`the ${what} is larger than ${printBytes(bytesMax)}`);
  if (value.includes("\0")) throw invalid(`the ${what} contains a zero byte: remove it`);
  return value;
}

export function list(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw malformed();
  if (value.length > ENTRIES_MAX) throw invalid(`change at most ${ENTRIES_MAX} entries at a time`);
  return value;
}

export function fieldsOf(value: unknown): Fields {
  if (typeof value !== "object" || value === null) throw malformed();
  return value as Fields;
}

export function malformed(): Error {
  return invalid("invalid action: reload the page");
}
