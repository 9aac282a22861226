// Printing a list as Docker does: a table, ids alone with -q, a template per row, or JSON per row.

import { SwarmError } from "../../../proto/base/errors.ts";
import { type Template, compileTemplate } from "../../../proto/base/template.ts";
import { table } from "./table.ts";

/** A row as templates see it: `{{.Name}}`, `{{if .Self}}`. */
export type Row = Readonly<Record<string, string | boolean>>;

export interface ListOptions {
  readonly format?: string | undefined;
  readonly quiet?: boolean | undefined;
}

/** Column heading and the row's field under it, with what the table alone adds to it. */
export type Columns = readonly (readonly [heading: string, field: string, cell?: (row: Row) => string])[];

export function formatList(
  list: {
    readonly rows: readonly Row[];
    readonly columns: Columns;
    readonly id: string;
    /** Of each row, for {{.Label "name"}}. */
    readonly labels?: readonly Readonly<Record<string, string>>[];
  },
  options: ListOptions,
): string {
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

/** "NODE ID" of "com.example.node-id". */
function labelHeading(name: string): string {
  return name
    .slice(name.lastIndexOf(".") + 1)
    .replace(/[-_]/g, " ")
    .toUpperCase();
}

/** All rows have all fields: another name is a mistake. Throws InvalidArgument. */
function checkFields(fields: Template["fields"], row: object | undefined): void {
  const wrong = fields.find(([name]) => name !== undefined && row !== undefined && !Object.hasOwn(row, name));
  if (wrong === undefined) return;
  const known = Object.keys(row ?? {}).map((name) => `.${name}`);
  throw new SwarmError(
    "InvalidArgument",
    `template parsing error: can't evaluate field ${wrong[0] ?? ""}: there are ${known.join(", ")}`,
  );
}

function text(value: string | boolean | undefined): string {
  return value === undefined ? "" : String(value);
}
