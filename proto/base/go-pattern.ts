// Regular expressions that clients write in Go's syntax. Go matches in linear time, but JavaScript backtracks and can take years
// to fail, so matching has a time limit.

import { runInNewContext } from "node:vm";
import { hasErrno } from "./errors.ts";

const MATCH_MS_MAX = 1_000;

const CLASSES: Readonly<Record<string, string>> = {
  alnum: "0-9A-Za-z",
  alpha: "A-Za-z",
  ascii: "\\x00-\\x7f",
  blank: " \\t",
  cntrl: "\\x00-\\x1f\\x7f",
  digit: "0-9",
  graph: "!-~",
  lower: "a-z",
  print: " -~",
  punct: "!-/:-@\\[-`{-~",
  space: " \\t-\\r",
  upper: "A-Z",
  word: "\\w",
  xdigit: "0-9A-Fa-f",
};
const SPELLINGS: Readonly<Record<string, string>> = { "\\A": "^", "\\z": "$", "(?P<": "(?<" };
/** Go syntax that is not translated, and that JavaScript would accept with another meaning. */
const UNSUPPORTED = /^(?:\\[pPQCa]|\\x\{|\[:.*)$/;

/** The texts that equal or match one of the patterns; undefined if that takes too long. An invalid pattern only matches itself. */
export function matchingTexts(
  texts: readonly string[],
  patterns: readonly string[],
  timeoutMs: number = MATCH_MS_MAX,
): ReadonlySet<string> | undefined {
  const forms = patterns.flatMap((pattern) => compile(pattern) ?? []);
  const select = (): ReadonlySet<string> =>
    new Set(texts.filter((text) => patterns.includes(text) || forms.some((form) => form.test(text))));
  if (!patterns.some(canBacktrack)) return select();
  try {
    return runInNewContext("select()", { select }, { timeout: timeoutMs }) as ReadonlySet<string>;
  } catch (error) {
    if (!hasErrno(error, "ERR_SCRIPT_EXECUTION_TIMEOUT")) throw error;
    return undefined;
  }
}

/** False if the pattern has no repetition and no group, so that it always matches quickly. */
export function canBacktrack(pattern: string): boolean {
  return /[*+?{(]/.test(pattern);
}

export function isValidPattern(pattern: string): boolean {
  return compile(pattern) !== undefined;
}

function compile(pattern: string): RegExp | undefined {
  const ignoresCase = pattern.startsWith("(?i)");
  const tokens: string[] = [];
  const source = pattern
    .slice(ignoresCase ? "(?i)".length : 0)
    .replace(/\\x\{|\\.|\(\?P<|\[:(\^?[a-z]+):\]/g, (text, name?: string) => {
      if (name !== undefined && Object.hasOwn(CLASSES, name)) return CLASSES[name] ?? text;
      tokens.push(text);
      return SPELLINGS[text] ?? text;
    });
  if (tokens.some((token) => UNSUPPORTED.test(token))) return undefined;
  try {
    return new RegExp(source, ignoresCase ? "i" : "");
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return undefined;
  }
}
