// The words of an instruction as they are written. Knows no variables.

import { refusal } from "./refusal.ts";

/** A space that does not break is part of its word. */
const SPACE = /[\t-\r ]+/;

export function fields(text: string): string[] {
  return text === "" ? [] : text.split(SPACE);
}

/** The first word, and what follows the spaces behind it. */
export function firstAndRest(text: string): readonly [string, string] {
  const gap = SPACE.exec(text);
  return gap === null ? [text, ""] : [text.slice(0, gap.index), text.slice(gap.index + gap[0].length)];
}

export interface Word {
  readonly written: string;
  /** Without its quotes and escapes. */
  readonly bare: string;
  readonly start: number;
}

/** Divided at spaces that are neither quoted nor escaped. A quote that is not closed lasts to the end. */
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

/** Undefined where the text is no JSON list. */
export function jsonList(text: string): string[] | undefined {
  if (!text.startsWith("[")) return undefined;
  let list: unknown[];
  try {
    list = JSON.parse(text) as unknown[];
  } catch {
    // Such as `[ -f x ] && y`, which is for the shell.
    return undefined;
  }
  if (list.every((item) => typeof item === "string")) return list;
  throw refusal("when using JSON array syntax, arrays must be comprised of strings only");
}
