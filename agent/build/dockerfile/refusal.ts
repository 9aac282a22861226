// How the parts of the parser refuse. They say what is wrong; where it stands is added on the way out.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import type { Lines } from "./types.ts";

const SHOWN_MAX = 200;

export class LinesError extends SwarmError {
  readonly lines: Lines;

  constructor(message: string, lines: Lines) {
    super("InvalidArgument", message);
    this.lines = lines;
  }
}

export function refusal(message: string): SwarmError {
  return new SwarmError("InvalidArgument", message);
}

/** Blames the lines for what `read` refuses, unless it has named others. */
export function atLines<T>(lines: Lines, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw isSwarmError(error) && !(error instanceof LinesError) ? new LinesError(error.message, lines) : error;
  }
}

export function shortened(text: string): string {
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}...` : text;
}

export function quoted(text: string): string {
  return JSON.stringify(shortened(text));
}

/** The word, with " (did you mean X?)" where one of `known` is a slip of the finger away. */
export function withHint(word: string, known: readonly string[]): string {
  const shown = shortened(word);
  const variants = new Set(withOneLess(shown));
  const meant = known.find((other) => withOneLess(other).some((variant) => variants.has(variant)));
  return meant === undefined ? shown : `${shown} (did you mean ${meant}?)`;
}

function withOneLess(word: string): readonly string[] {
  return Array.from({ length: word.length + 1 }, (_, at) => (word.slice(0, at) + word.slice(at + 1)).toLowerCase());
}
