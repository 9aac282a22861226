// Regular expressions that clients write in Go's syntax, matched by re2js. Matching blocks the daemon for a time
// proportional to the compiled pattern's size times the text's length, so both are limited.

import type { RE2JS } from "re2js";
import { loadRe2 } from "./on-demand.cjs";

/** Instructions times characters. The worst case takes about a second. */
const STEPS_MAX = 15_000_000;
/** Compiling one instruction takes about as long as this many steps. */
const STEPS_PER_INSTRUCTION = 150;
/** A class such as \pL is one instruction, but the compiler sorts its hundreds of ranges. */
const UNICODE_CLASS_INSTRUCTIONS = 200;
/** Go rejects a larger count, also as the product of nested counts. */
const REPEATS_MAX = 1_000;
/** A count such as {2,5}. After a group or an empty \Q\E, it may repeat more than one character. */
const COUNT = /(?<group>\)|\\E)?\{(?:\d+,)?(?<count>\d+),?\}/g;
const SPECIAL = /[\\.+*?()|[\]{}^$]/;

/** The texts that equal or match one of the patterns; undefined if that is too much work. An invalid pattern only matches itself. */
export function matchingTexts(
  texts: readonly string[],
  patterns: readonly string[],
  stepsMax: number = STEPS_MAX,
): ReadonlySet<string> | undefined {
  // Most patterns are plain names, which need no library.
  const plain = patterns.filter((pattern) => !SPECIAL.test(pattern));
  const others = patterns.filter((pattern) => SPECIAL.test(pattern));
  if (sum(others.map(estimatedInstructions)) * STEPS_PER_INSTRUCTION > stepsMax) return undefined;
  const compiled = others.flatMap((pattern) => compile(pattern) ?? []);
  const steps = sum(compiled.map((each) => each.programSize())) * sum(texts.map(({ length }) => length));
  if (steps > stepsMax) return undefined;
  const matches = (text: string): boolean =>
    others.includes(text) || plain.some((part) => text.includes(part)) || compiled.some((each) => each.test(text));
  return new Set(texts.filter(matches));
}

/** Compiles the pattern, so first check with `matchingTexts` that it is not too large. */
export function isValidPattern(pattern: string): boolean {
  return compile(pattern) !== undefined;
}

/** Estimates the size without compiling, which unrolls each counted repetition such as {1000}. */
function estimatedInstructions(pattern: string): number {
  let [size, groupRepeats] = [pattern.length, 1];
  for (const { groups } of pattern.matchAll(COUNT)) {
    const count = Math.min(Math.max(1, Number(groups?.["count"])), REPEATS_MAX);
    if (groups?.["group"] === undefined) size += count;
    else groupRepeats = Math.min(groupRepeats * count, REPEATS_MAX);
  }
  const unicodeClasses = pattern.match(/\\p/gi)?.length ?? 0;
  return size * groupRepeats + unicodeClasses * UNICODE_CLASS_INSTRUCTIONS;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}

function compile(pattern: string): RE2JS | undefined {
  const re2 = loadRe2();
  try {
    return re2.RE2JS.compile(pattern);
  } catch (error) {
    if (!(error instanceof re2.RE2JSException)) throw error;
    return undefined;
  }
}
