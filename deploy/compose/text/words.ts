// A command that is written as one text, split into words as Docker splits it. No shell is involved: quotes and backslashes are all that
// count, and a backslash goes between double quotes too.

import { refusal } from "../place.ts";
import type { Dialect } from "../reading.ts";

const PIECE = /([ \t\r\n]+)|'([^']*)'|"([^"\\]*(?:\\.[^"\\]*)*)"|(\\.|[^ \t\r\n'"\\]+)/sy;
const ESCAPES: Readonly<Record<string, string>> = { n: "\n", t: "\t" };

/** To `docker stack` a word that begins with # ends its line. Throws InvalidArgument. */
export function commandWords(text: string, dialect: Dialect): readonly string[] {
  const words: string[] = [];
  const unescaped = (_: string, letter: string): string => (dialect === "compose" ? ESCAPES[letter] : letter) ?? letter;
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
      words.push((inWord ? (words.pop() ?? "") : "") + (single ?? (double ?? bare).replace(/\\(.)/gs, unescaped)));
    inWord = blank === undefined;
  }
  return words;
}
