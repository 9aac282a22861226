// Path globs for .dockerignore and COPY: `*`, `?`, `[a-z]`, `[^a]`, backslash escapes, and `**` for any number of
// directories.

import { type SwarmError, invalid } from "../base/errors.ts";
import { type PatternToken, matchEnds } from "./wildcards.ts";

const PATTERN_LENGTH_MAX = 4096;
const SLASH = 0x2f;
const PIECE = /\*\*\/?|[*?]|\[(?:\\.|[^\\\]])*\]|\\.|[^*?[\\]+|./gsu;
const RANGE = /(\\.|[^\\-])(?:-(\\.|[^\\-]))?|./gsu;

export function hasWildcards(text: string): boolean {
  return /[*?[]/.test(text.replaceAll(/\\./gs, ""));
}

/** Returns a matcher for complete paths. Throws InvalidArgument. */
export function compileGlob(pattern: string): (path: string) => boolean {
  const pieces = parseGlob(pattern);
  return (path) => matchEnds(pieces, path).at(-1) === path.length;
}

/** Throws InvalidArgument. */
export function parseGlob(pattern: string): readonly PatternToken[] {
  if (pattern.length > PATTERN_LENGTH_MAX)
    throw malformed(pattern, `it is longer than ${PATTERN_LENGTH_MAX} characters`);
  return Array.from(pattern.matchAll(PIECE), ({ 0: word, index }): PatternToken => {
    if (word.startsWith("**")) return { kind: index + word.length === pattern.length ? "any" : "folders" };
    if (word === "*") return { kind: "name" };
    if (word === "?") return { kind: "one", takes: (point) => point !== SLASH };
    if (word === "[") throw malformed(pattern, String.raw`a "[" is not closed; write \[ for the character itself`);
    if (word === "\\") throw malformed(pattern, "it ends with a backslash; use / to separate directories");
    if (!word.startsWith("[")) return { kind: "text", text: unescaped(word) };
    const piece = oneOf(word.slice(1, -1));
    if (piece === undefined) throw malformed(pattern, "brackets must contain characters or ranges, such as [a-z_]");
    return piece;
  });
}

function oneOf(inside: string): PatternToken | undefined {
  const isNegated = inside.startsWith("^");
  const ranges: (readonly [number, number])[] = [];
  for (const [, low, high] of inside.slice(isNegated ? 1 : 0).matchAll(RANGE)) {
    if (low === undefined) return undefined;
    ranges.push([unescaped(low).codePointAt(0) ?? 0, unescaped(high ?? low).codePointAt(0) ?? 0]);
  }
  if (ranges.length === 0) return undefined;
  return { kind: "one", takes: (point) => ranges.some(([low, high]) => low <= point && point <= high) !== isNegated };
}

function unescaped(word: string): string {
  return word.startsWith("\\") ? word.slice(1) : word;
}

function malformed(pattern: string, why: string): SwarmError {
  return invalid(`syntax error in pattern ${JSON.stringify(pattern.slice(0, 200))}: ${why}`);
}
