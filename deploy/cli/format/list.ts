// Formats a list like Docker: as a table, only IDs with -q, or one template or JSON line per row.

import { invalid } from "../../../proto/base/errors.ts";
import { type Template, compileTemplate } from "../../../proto/base/template.ts";
import { type Context, printable } from "../context.ts";
import { table } from "../../client/describe/table.ts";

/** A row as templates see it: `{{.Name}}`, `{{if .Self}}`. */
export type Row = Readonly<Record<string, string | boolean>>;

export interface ListOptions {
  /** The command applies it before it formats the list. */
  readonly filter?: readonly string[];
  readonly format?: string | undefined;
  readonly quiet?: boolean | undefined;
}

/** Each column has a heading, a row field and an optional formatter that only the default table uses. */
export type Columns = readonly (readonly [heading: string, field: string, cell?: (row: Row) => string])[];

interface List {
  readonly rows: readonly Row[];
  readonly columns: Columns;
  readonly id: string;
  /** Each row's labels, for {{.Label "name"}}. */
  readonly labels?: readonly Readonly<Record<string, string>>[];
}

export function printList(context: Context, list: List, options: ListOptions): void {
  context.stdout.write(printable(context, formatList(list, options), options.format));
}

/** Only tables are sanitized. Pass the result through `printable`, or use `printList`. */
export function formatList(list: List, options: ListOptions): string {
  const { rows, columns } = list;
  if (options.quiet === true) return rows.map((row) => `${text(row[list.id])}\n`).join("");
  const format = options.format ?? "table";
  if (format === "json") return rows.map((row) => `${JSON.stringify(row)}\n`).join("");
  if (format === "table")
    return table([
      columns.map(([heading]) => heading),
      ...rows.map((row) => columns.map(([, field, cell]) => cell?.(row) ?? text(row[field]))),
    ]);
  const asTable = format.startsWith("table ");
  const template = compileTemplate(asTable ? format.slice("table ".length) : format);
  const { labels } = list;
  const subjects = rows.map((row, at) =>
    labels === undefined ? row : { ...row, Label: (name: string) => labels[at]?.[name] },
  );
  checkFields(template.fields, subjects[0]);
  const lines = subjects.map((row) => template(row));
  if (!asTable) return lines.map((line) => `${line}\n`).join("");
  const headings = Object.fromEntries(columns.map(([heading, field]) => [field, heading]));
  const all =
    rows.length > 0
      ? Object.fromEntries(Object.keys(rows[0] ?? {}).map((key) => [key, headings[key] ?? key.toUpperCase()]))
      : headings;
  return table([template({ ...all, Label: labelHeading }), ...lines].map((line) => line.split("\t")));
}

/** "com.example.node-id" becomes "NODE ID". */
function labelHeading(name: string): string {
  return name
    .slice(name.lastIndexOf(".") + 1)
    .replace(/[-_]/g, " ")
    .toUpperCase();
}

/** Throws InvalidArgument for an unknown field. Checking one row is enough, because all rows have the same fields. */
function checkFields(fields: Template["fields"], row: object | undefined): void {
  const wrong = fields.find(([name]) => name !== undefined && row !== undefined && !Object.hasOwn(row, name));
  if (wrong === undefined) return;
  const known = Object.keys(row ?? {}).map((name) => `.${name}`);
  throw invalid(
    `template parsing error: can't evaluate field ${wrong[0] ?? ""}: available fields are ${known.join(", ")}`,
  );
}

function text(value: string | boolean | undefined): string {
  return value === undefined ? "" : String(value);
}
