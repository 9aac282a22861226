// The lines of `service inspect --pretty` for a message, from its rows in the field table (proto/fields). Callers supply the custom rows.

import { setValue } from "../../../../proto/fields/stored.ts";
import { type CustomKey, type Rows, type Section, type TypedRow, plainFields } from "../../../../proto/fields/table.ts";
import { itemsOf, typeOf } from "../../../../proto/fields/values.ts";
import type { Section as Line } from "../pretty.ts";

/** By field name, in the order of the rows. */
export type FieldLines = Readonly<Record<string, readonly Line[]>>;

export function fieldLines<Message extends object, R extends Rows<Message>>(
  { empty, rows }: Section<Message, R>,
  message: Message,
  custom: NoInfer<Readonly<Record<CustomKey<R, "pretty">, readonly Line[]>>>,
): FieldLines {
  const plain = plainFields(rows, "pretty").map(({ key, name, row }): [string, Line[]] => [
    key,
    [[name, printed(row, setValue(empty, message, key))]],
  ]);
  return { ...Object.fromEntries(Object.keys(rows).map((key) => [key, []])), ...Object.fromEntries(plain), ...custom };
}

function printed(row: TypedRow, value: unknown): Line[1] {
  if (value === undefined) return "";
  const type = typeOf(row);
  return type.isList === true ? itemsOf(row, value).map((item) => type.print(item)) : type.print(value);
}

/** `first` names the fields to print first, separated by spaces. The others follow in the order of their rows. */
export function ordered(lines: FieldLines, first = ""): readonly Line[] {
  return [...new Set([...first.split(" "), ...Object.keys(lines)])].flatMap((key) => lines[key] ?? []);
}
