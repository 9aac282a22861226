// Finds the here-documents that an instruction opens and reads their lines.

import { quoted, syntaxError } from "./errors.ts";
import type { Statement } from "./statement.ts";
import type { Heredoc } from "./types.ts";
import { quotedWords } from "./words.ts";

export interface HeredocMarker {
  readonly name: string;
  readonly expands: boolean;
  readonly dropsTabs: boolean;
  /** The position in the statement's `rest`. */
  readonly start: number;
  readonly end: number;
}

export function heredocMarkersOf({ keyword, isJson, rest }: Statement): readonly HeredocMarker[] {
  if (isJson || !["RUN", "COPY", "ADD"].includes(keyword) || !rest.includes("<<")) return [];
  const words = [...quotedWords(rest, "\\")];
  // In shell arithmetic, `<<` is a bit shift.
  let isInArithmetic = false;
  return words.flatMap((word, index) => {
    const opens = word.written.lastIndexOf("((") - word.written.lastIndexOf("))");
    const sign = isInArithmetic ? undefined : /^\d*<<-?/.exec(word.written)?.[0];
    if (opens !== 0 && !/["']/.test(word.written)) isInArithmetic = opens > 0;
    const last = word.written === sign ? words[index + 1] : word;
    if (sign === undefined || last === undefined) return [];
    const name = last === word ? word.bare.slice(sign.length) : last.bare;
    if (name === "" || name.includes("<")) return [];
    const end = last.start + last.written.length;
    return [{ name, expands: last.bare === last.written, dropsTabs: sign.endsWith("-"), start: word.start, end }];
  });
}

export function readHeredoc({ name, expands, dropsTabs }: HeredocMarker, nextLine: () => string | undefined): Heredoc {
  let content = "";
  for (let written = nextLine(); written !== undefined; written = nextLine()) {
    const line = dropsTabs ? written.replace(/^\t+/, "") : written;
    if (line === name) return { name, content, expands };
    content += `${line}\n`;
  }
  throw syntaxError(`unterminated heredoc: missing a line with only ${quoted(name)}`);
}
