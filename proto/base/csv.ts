// Comma-separated KEY=VALUE fields of --mount and --publish; a field with a comma in it stands in double quotes, and a quote within
// those is written twice.

import { SwarmError } from "./errors.ts";

export interface CsvField {
  readonly key: string;
  /** Absent when the field has no "=". */
  readonly value: string | undefined;
}

/** One field and what ends it: a comma or the end. */
const FIELD = /(?:"((?:[^"]|"")*)"|([^",]*))(,|$)/y;

/** Throws InvalidArgument for a quote that is not closed, or that stands within a field. */
export function csvFields(text: string): readonly CsvField[] {
  const fields: string[] = [];
  FIELD.lastIndex = 0;
  for (let end: string | undefined = ","; end === ",";) {
    const at = FIELD.lastIndex;
    const match = FIELD.exec(text);
    if (match === null)
      throw new SwarmError(
        "InvalidArgument",
        `invalid value ${JSON.stringify(text)}: a double quote in ${text.slice(at)} is not in its place: quote a whole field, as "source=a,b", and write a quote within it twice`,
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
