// Splits a command string into arguments. Only quotes and backslashes are special: nothing is expanded.
// The shlex package fails the test of the dialects in test/unit/proto/parse/parse.test.ts: it has no comments, no
// escapes of Compose and no Unicode whitespace, and none of that can be configured.

import { invalid } from "../base/errors.ts";

const PIECE = /([ \t\r\n]+)|'([^']*)'|"([^"\\]*(?:\\.[^"\\]*)*)"|(\\.|[^ \t\r\n'"\\]+)/sy;
/** Flag values also split at Unicode whitespace, and cannot escape a line break. */
const FLAG_PIECE = /(\s+)|'([^']*)'|"([^"\\]*(?:\\.[^"\\]*)*)"|(\\.|[^\s'"\\]+)/y;
const COMPOSE_ESCAPES: Readonly<Record<string, string>> = { n: "\n", t: "\t" };

/**
 * Throws InvalidArgument for an open quote or a trailing backslash. The dialects differ as follows:
 * - flag: in double quotes, a backslash escapes only what it escapes in a shell.
 * - compose: \n and \t are a line break and a tab.
 * - stack: a word that starts with # begins a comment.
 */
export function splitWords(text: string, dialect: "flag" | "compose" | "stack" = "flag"): readonly string[] {
  const pattern = dialect === "flag" ? FLAG_PIECE : PIECE;
  const unescape = (_: string, char: string): string => (dialect === "compose" ? COMPOSE_ESCAPES[char] : char) ?? char;
  const words: string[] = [];
  let inWord = false;
  for (let at = 0; at < text.length;) {
    if (!inWord && dialect === "stack" && text[at] === "#") {
      at = text.includes("\n", at) ? text.indexOf("\n", at) : text.length;
      continue;
    }
    pattern.lastIndex = at;
    const [piece, space, single, double, bare = ""] = pattern.exec(text) ?? [];
    if (piece === undefined) {
      // Compose adds the file and line instead: its text may hold interpolated secrets.
      const subject = dialect === "flag" ? `invalid command "${text}": ` : "";
      throw invalid(`${subject}a quote is not closed, or the text ends with a backslash`);
    }
    at += piece.length;
    if (space === undefined) {
      const escape = dialect === "flag" && double !== undefined ? /\\(["\\$`])/g : /\\(.)/gs;
      words.push((inWord ? (words.pop() ?? "") : "") + (single ?? (double ?? bare).replace(escape, unescape)));
    }
    inWord = space === undefined;
  }
  return words;
}
