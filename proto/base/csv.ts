// Parses the comma-separated KEY=VALUE fields of --mount and --publish. A field that contains a comma is enclosed in
// double quotes, and a quote inside it is doubled.

import { invalid } from "./errors.ts";
import { loadCsv } from "./on-demand.cjs";

export interface CsvField {
  readonly key: string;
  /** Undefined if the field has no "=". */
  readonly value: string | undefined;
}

/** A value may contain line breaks, so records end at a byte that UTF-8 never contains. */
const ONE_RECORD = { record_delimiter: Buffer.of(0xff) };

/** Throws InvalidArgument for an unclosed quote or a quote in the middle of a field. */
export function parseCsvFields(text: string): readonly CsvField[] {
  const { CsvError, parse } = loadCsv();
  try {
    const [fields = []] = parse(text, ONE_RECORD);
    return fields.filter((field) => field !== "").map(keyAndValue);
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    throw invalid(
      `invalid value ${JSON.stringify(text)}: misplaced double quote in field ${Number(error["index"]) + 1}: quote the whole field, as in "source=a,b", and double any quote inside it`,
    );
  }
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
