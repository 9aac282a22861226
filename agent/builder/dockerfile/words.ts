// Splits an instruction into words, without expanding variables.

import { tryParseJson } from "../../../proto/base/json.ts";
import { syntaxError } from "./errors.ts";

/** A non-breaking space is part of its word. */
const SPACE = /[\t-\r ]+/;

export function fields(text: string): string[] {
  return text === "" ? [] : text.split(SPACE);
}

/** Returns the first word and the text after the whitespace that follows it. */
export function firstAndRest(text: string): readonly [string, string] {
  const gap = SPACE.exec(text);
  return gap === null ? [text, ""] : [text.slice(0, gap.index), text.slice(gap.index + gap[0].length)];
}

export interface Word {
  readonly written: string;
  /** With quotes and escapes removed. */
  readonly bare: string;
  readonly start: number;
}

/** Splits at whitespace that is neither quoted nor escaped. An unclosed quote extends to the end. */
export function* quotedWords(text: string, escape: string): Generator<Word> {
  for (let at = 0; at < text.length; at++) {
    const start = at;
    let quote = "";
    let bare = "";
    for (; at < text.length && (quote !== "" || !/\s/.test(text.charAt(at))); at++) {
      const char = text.charAt(at);
      if (char === escape && quote !== "'") bare += text.charAt(++at);
      else if (char === quote) quote = "";
      else if (quote === "" && (char === '"' || char === "'")) quote = char;
      else bare += char;
    }
    if (at > start) yield { written: text.slice(start, at), bare, start };
  }
}

/** Returns undefined if the text is not a JSON array. */
export function jsonList(text: string): string[] | undefined {
  if (!text.startsWith("[")) return undefined;
  const list = tryParseJson(text);
  // For example `[ -f x ] && y`, which is a shell command.
  if (!Array.isArray(list)) return undefined;
  if (list.every((item) => typeof item === "string")) return list;
  throw syntaxError("when using JSON array syntax, arrays must be comprised of strings only");
}
