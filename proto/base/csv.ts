// Parses the comma-separated KEY=VALUE fields of --mount and --publish. A field that contains a comma is enclosed in
// double quotes, and a quote inside it is doubled.

import { invalid } from "./errors.ts";

export interface CsvField {
  readonly key: string;
  /** Undefined if the field has no "=". */
  readonly value: string | undefined;
}

/** One field and its terminator. */
const FIELD = /(?:"((?:[^"]|"")*)"|([^",]*))(,|$)/y;

/** Throws InvalidArgument for an unclosed quote or a quote in the middle of a field. */
export function parseCsvFields(text: string): readonly CsvField[] {
  const fields: string[] = [];
  FIELD.lastIndex = 0;
  for (let end: string | undefined = ","; end === ",";) {
    const at = FIELD.lastIndex;
    const match = FIELD.exec(text);
    if (match === null)
      throw invalid(
        `invalid value ${JSON.stringify(text)}: misplaced double quote in ${text.slice(at)}: quote the whole field, as in "source=a,b", and double any quote inside it`,
      );
    const [, quoted, plain = ""] = match;
    end = match[3];
    fields.push(quoted === undefined ? plain : quoted.replaceAll('""', '"'));
  }
  return fields.filter((field) => field !== "").map(keyAndValue);
}

function keyAndValue(field: string): CsvField {
  const at = field.indexOf("=");
  const key = (at < 0 ? field : field.slice(0, at)).trim().toLowerCase();
  return { key, value: at < 0 ? undefined : field.slice(at + 1) };
}

export function printCsvField({ key, value }: CsvField): string {
  const text = value === undefined ? key : `${key}=${value}`;
  return /[",]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
