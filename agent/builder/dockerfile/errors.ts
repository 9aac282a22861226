// Parser errors. Each part of the parser says what is wrong, and the line numbers are added as the error propagates.

import { SwarmError, invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { truncate } from "../../../proto/base/text.ts";
import type { Lines } from "./types.ts";

const SHOWN_MAX = 200;

export class LinesError extends SwarmError {
  readonly lines: Lines;

  constructor(message: string, lines: Lines) {
    super("InvalidArgument", message);
    this.lines = lines;
  }
}

export function syntaxError(message: string): SwarmError {
  return invalid(message);
}

/** Attributes errors from `read` to these lines, unless they already name other lines. */
export function atLines<T>(lines: Lines, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw isSwarmError(error) && !(error instanceof LinesError) ? new LinesError(error.message, lines) : error;
  }
}

export function shortened(text: string): string {
  return truncate(text, SHOWN_MAX);
}

export function quoted(text: string): string {
  return JSON.stringify(shortened(text));
}

/** Returns the word, followed by " (did you mean X?)" if it is one typo away from an entry of `known`. */
export function withHint(word: string, known: readonly string[]): string {
  const shown = shortened(word);
  const variants = new Set(withOneLess(shown));
  const meant = known.find((other) => withOneLess(other).some((variant) => variants.has(variant)));
  return meant === undefined ? shown : `${shown} (did you mean ${meant}?)`;
}

function withOneLess(word: string): readonly string[] {
  return Array.from({ length: word.length + 1 }, (_, at) => (word.slice(0, at) + word.slice(at + 1)).toLowerCase());
}
