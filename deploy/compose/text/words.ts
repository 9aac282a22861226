// A command that is written as one text, split into words as Docker splits it. No shell is involved: quotes and backslashes are all that
// count, and a backslash goes between double quotes too.

import { refusal } from "../place.ts";
import type { Dialect } from "../reading.ts";

const PIECE = /([ \t\r\n]+)|'([^']*)'|"([^"\\]*(?:\\.[^"\\]*)*)"|(\\.|[^ \t\r\n'"\\]+)/sy;

/** To `docker stack` a word that begins with # ends its line. Throws InvalidArgument. */
export function commandWords(text: string, dialect: Dialect): readonly string[] {
  const words: string[] = [];
  let inWord = false;
  for (let at = 0; at < text.length;) {
    if (!inWord && dialect === "stack" && text[at] === "#") {
      at = text.includes("\n", at) ? text.indexOf("\n", at) : text.length;
      continue;
    }
    PIECE.lastIndex = at;
    const [piece, blank, single, double, bare = ""] = PIECE.exec(text) ?? [];
    if (piece === undefined) throw refusal(undefined, "a quote is not closed, or a backslash stands at the end");
    at += piece.length;
    if (blank === undefined)
      words.push((inWord ? (words.pop() ?? "") : "") + (single ?? (double ?? bare).replace(/\\(.)/gs, "$1")));
    inWord = blank === undefined;
  }
  return words;
}
