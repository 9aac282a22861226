// Parses .dockerignore files and matches build context paths. Used by both the daemon and the CLI.

import { isSwarmError, invalid } from "../base/errors.ts";
import { decodeWithFlaws, splitLines } from "../base/text-file.ts";
import { IGNORE_FILE } from "../base/size-limits.ts";
import { ANY_TEXT, type PatternToken, compilePieces, hasWildcards, parseGlob } from "./path-pattern.ts";

const PATTERNS_MAX = 10_000;
/** Each wildcard costs a pass over every path. */
const WILDCARDS_MAX = 10_000;
/** A pattern with wildcards is compiled to one instruction per character. */
const COMPILED_LENGTH_MAX = 200_000;

/** Paths are relative to the context, with no leading or trailing slash. */
export interface IgnoreMatcher {
  /** The last pattern that matches the path or a parent directory decides. */
  readonly ignores: (path: string) => boolean;
  /** The directory is ignored and no exception can match anything in it. */
  readonly skipsDir: (path: string) => boolean;
}

interface Rule {
  readonly isException: boolean;
  readonly pieces: readonly PatternToken[];
  /** A substring of every matching path, used to reject most paths cheaply. */
  readonly needs: string;
  /** The maximum number of path components that the pattern can span. */
  readonly depth: number;
}

/** Returns normalized patterns, with "!" before exceptions. Throws InvalidArgument with the line number. */
export function readIgnoreFile(bytes: Uint8Array, name = ".dockerignore"): string[] {
  if (bytes.length > IGNORE_FILE.max) throw invalid(`${name} is larger than 1 MiB: use wildcards to shorten it`);
  const { flawOf, text: content } = decodeWithFlaws(bytes);
  const lines = splitLines(content);
  const isPattern = (line: string): boolean => !line.startsWith("#") && line.trim() !== "";
  checkPatternCount(lines.filter(isPattern));
  return lines.flatMap((line, index) => {
    if (!isPattern(line)) return [];
    const text = line.trim();
    try {
      const flaw = flawOf(line);
      if (flaw !== undefined) throw invalid(`it ${flaw}`);
      return [ruleOf(text).isException ? `!${cleaned(text.slice(1))}` : cleaned(text).replace(/^!/, "\\!")];
    } catch (error) {
      throw isSwarmError(error) ? invalid(`${name}, line ${index + 1}: ${error.message}`) : error;
    }
  });
}

/** Throws InvalidArgument. */
export function compileIgnore(patterns: readonly string[]): IgnoreMatcher {
  checkPatternCount(patterns);
  const rules = patterns.map(ruleOf);
  if (rules.flatMap(({ pieces }) => pieces).filter(({ kind }) => kind !== "text").length > WILDCARDS_MAX)
    throw invalid(`the exclude patterns have more than ${WILDCARDS_MAX} wildcards: use fewer`);
  const compiled = patterns.filter(hasWildcards);
  if (compiled.reduce((sum, { length }) => sum + length, 0) > COMPILED_LENGTH_MAX)
    throw invalid(`the exclude patterns with wildcards have more than ${COMPILED_LENGTH_MAX} characters: shorten them`);
  const matchers = rules.map(matcherOf);
  const deciding = (path: string): number => matchers.findLastIndex((matches) => matches(path));
  return {
    ignores: (path) => rules[deciding(path)]?.isException === false,
    skipsDir: (path) => {
      const at = deciding(path);
      return (
        rules[at]?.isException === false &&
        !rules.slice(at).some((rule) => rule.isException && mayMatchBelow(rule, path))
      );
    },
  };
}

function checkPatternCount(patterns: readonly string[]): void {
  if (patterns.length > PATTERNS_MAX)
    throw invalid(`more than ${PATTERNS_MAX} exclude patterns: use wildcards to combine them`);
}

function ruleOf(text: string): Rule {
  if (text === "!") throw invalid('illegal exclusion pattern: "!"');
  const isException = text.startsWith("!");
  const pattern = cleaned(isException ? text.slice(1) : text);
  const pieces = [...parseGlob(pattern)];
  // Docker matches "**.log" against every path with that suffix.
  if (/^\*\*[^/*?[\\][^*?[\\]*$/.test(pattern)) pieces[0] = ANY_TEXT;
  const needs = pieces.findLast((piece) => piece.kind === "text")?.text ?? "";
  return { isException, pieces, needs, depth: /\*\*|\[/.test(pattern) ? Infinity : pattern.split("/").length };
}

/** Compiles the rule only once a path gets past `needs`, which most rules never see. */
function matcherOf({ needs, pieces }: Rule): (path: string) => boolean {
  let matches: ((path: string) => boolean) | undefined;
  return (path) => path.includes(needs) && (matches ??= compilePieces(pieces, { matchesBelow: true }))(path);
}

function mayMatchBelow({ pieces: [first], depth }: Rule, directory: string): boolean {
  if (depth <= directory.split("/").length) return false;
  return first?.kind !== "text" || first.text.startsWith(`${directory}/`) || directory.startsWith(first.text);
}

function cleaned(written: string): string {
  const pattern = written.trim();
  const names: string[] = [];
  for (const name of pattern.split("/")) {
    if (name === ".." && (names.length > 0 ? names.at(-1) !== ".." : pattern.startsWith("/"))) names.pop();
    else if (name !== "" && name !== ".") names.push(name);
  }
  return names.length === 0 ? "." : names.join("/");
}
