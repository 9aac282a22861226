// Path globs for .dockerignore and COPY: `*`, `?`, `[a-z]`, `[^a]`, backslash escapes, and `**` for any number of
// directories. They become regular expressions for re2js, which matches in linear time whatever a deployer writes.

import { type SwarmError, invalid } from "../base/errors.ts";
import { loadRe2 } from "../base/on-demand.cjs";

export type PatternToken =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "wildcard"; readonly source: string };

export const ANY_TEXT: PatternToken = wildcard(".*");

const PATTERN_LENGTH_MAX = 4096;
const PIECE = /\*\*\/?|[*?]|\[(?:\\.|[^\\\]])*\]|\\.|[^*?[\\]+|./gsu;
const RANGE = /(\\.|[^\\-])(?:-(\\.|[^\\-]))?|./gsu;

export function hasWildcards(text: string): boolean {
  return /[*?[]/.test(text.replaceAll(/\\./gs, ""));
}

/** Returns a matcher for complete paths. Throws InvalidArgument. */
export function compileGlob(pattern: string): (path: string) => boolean {
  return compilePieces(parseGlob(pattern), { matchesBelow: false });
}

/** With `matchesBelow`, a path also matches if one of its parent directories does. */
export function compilePieces(
  pieces: readonly PatternToken[],
  { matchesBelow }: { readonly matchesBelow: boolean },
): (path: string) => boolean {
  if (pieces.every((piece) => piece.kind === "text")) {
    const text = pieces.map((piece) => piece.text).join("");
    return (path) => path === text || (matchesBelow && path.startsWith(`${text}/`));
  }
  const { RE2JS } = loadRe2();
  const source = pieces.map((piece) => (piece.kind === "text" ? RE2JS.quote(piece.text) : piece.source)).join("");
  const expression = RE2JS.compile(matchesBelow ? `${source}(?:/.*)?` : source, RE2JS.DOTALL);
  // `testExact` would cache up to 8 MiB of automaton states for each of thousands of patterns.
  return (path) => expression.matcher(path).matches();
}

/** Throws InvalidArgument. */
export function parseGlob(pattern: string): readonly PatternToken[] {
  if (pattern.length > PATTERN_LENGTH_MAX)
    throw malformed(pattern, `it is longer than ${PATTERN_LENGTH_MAX} characters`);
  return Array.from(pattern.matchAll(PIECE), ({ 0: word, index }): PatternToken => {
    if (word.startsWith("**")) return index + word.length === pattern.length ? ANY_TEXT : wildcard("(?:.*/)?");
    if (word === "*") return wildcard("[^/]*");
    if (word === "?") return wildcard("[^/]");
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
  // A descending range matches nothing in a glob, but is an error in a regular expression.
  const members = ranges
    .filter(([low, high]) => low <= high)
    .map((range) => range.map((point) => `\\x{${point.toString(16)}}`).join("-"));
  if (members.length === 0) return wildcard(isNegated ? "." : String.raw`[^\s\S]`);
  return wildcard(`[${isNegated ? "^" : ""}${members.join("")}]`);
}

function wildcard(source: string): PatternToken {
  return { kind: "wildcard", source };
}

function unescaped(word: string): string {
  return word.startsWith("\\") ? word.slice(1) : word;
}

function malformed(pattern: string, why: string): SwarmError {
  return invalid(`syntax error in pattern ${JSON.stringify(pattern.slice(0, 200))}: ${why}`);
}
