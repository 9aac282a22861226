// .dockerignore: its lines, and which paths of a context they leave out. Daemon and command both go by it.

import { isSwarmError, invalid } from "../base/errors.ts";
import { savedText } from "../base/saved-text.ts";
import { patternPieces } from "./path-pattern.ts";
import { type Piece, matchEnds } from "./wildcards.ts";

const FILE_BYTES_MAX = 1024 * 1024;
const PATTERNS_MAX = 10_000;
/** Each costs a pass over every path. */
const WILDCARDS_MAX = 10_000;

/** Paths are relative to the context, without a slash at either end. */
export interface Ignore {
  /** The last pattern that fits the path or a folder above it decides. */
  readonly ignores: (path: string) => boolean;
  /** It is ignored, and no exception can fit anything in it. */
  readonly skipsFolder: (path: string) => boolean;
}

interface Rule {
  readonly isException: boolean;
  readonly pieces: readonly Piece[];
  /** What every path that fits has in it: most are told apart by this alone. */
  readonly needs: string;
  /** The most names that the pattern itself can span. */
  readonly depth: number;
}

/** The patterns in their shortest form, exceptions with "!". Throws InvalidArgument, which names the line. */
export function readIgnoreFile(bytes: Uint8Array, name = ".dockerignore"): string[] {
  if (bytes.length > FILE_BYTES_MAX) throw invalid(`${name} is larger than 1 MiB: use wildcards in it`);
  const { lines, flawOf } = savedText(bytes);
  return lines.flatMap((line, index) => {
    const text = line.trim();
    if (line.startsWith("#") || text === "") return [];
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
export function compileIgnore(patterns: readonly string[]): Ignore {
  if (patterns.length > PATTERNS_MAX) throw invalid(`more than ${PATTERNS_MAX} patterns exclude files: use wildcards`);
  const rules = patterns.map(ruleOf);
  if (rules.flatMap(({ pieces }) => pieces).filter(({ kind }) => kind !== "text").length > WILDCARDS_MAX)
    throw invalid(`the patterns that exclude files have more than ${WILDCARDS_MAX} wildcards: use fewer`);
  const deciding = (path: string): number => rules.findLastIndex((rule) => fits(rule, path));
  return {
    ignores: (path) => rules[deciding(path)]?.isException === false,
    skipsFolder: (path) => {
      const at = deciding(path);
      return (
        rules[at]?.isException === false && !rules.slice(at).some((rule) => rule.isException && mayFitBelow(rule, path))
      );
    },
  };
}

function ruleOf(text: string): Rule {
  if (text === "!") throw invalid('illegal exclusion pattern: "!"');
  const isException = text.startsWith("!");
  const pattern = cleaned(isException ? text.slice(1) : text);
  const pieces = [...patternPieces(pattern)];
  // Docker reads "**.log" as every path with that ending.
  if (/^\*\*[^/*?[\\][^*?[\\]*$/.test(pattern)) pieces[0] = { kind: "any" };
  const needs = pieces.findLast((piece) => piece.kind === "text")?.text ?? "";
  return { isException, pieces, needs, depth: /\*\*|\[/.test(pattern) ? Infinity : pattern.split("/").length };
}

function fits({ pieces, needs }: Rule, path: string): boolean {
  return path.includes(needs) && matchEnds(pieces, path).some((end) => end === path.length || path[end] === "/");
}

function mayFitBelow({ pieces: [first], depth }: Rule, folder: string): boolean {
  if (depth <= folder.split("/").length) return false;
  return first?.kind !== "text" || first.text.startsWith(`${folder}/`) || folder.startsWith(first.text);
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
