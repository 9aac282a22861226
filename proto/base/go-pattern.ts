// Regular expressions that clients write in Go's syntax. Go matches in linear time, but JavaScript backtracks and can take years
// to fail, so matching has a time limit.

import { runInNewContext } from "node:vm";

const MATCH_MS_MAX = 1_000;

const CLASSES: Readonly<Record<string, string>> = {
  alnum: "0-9A-Za-z",
  alpha: "A-Za-z",
  digit: "0-9",
  lower: "a-z",
  upper: "A-Z",
  word: "\\w",
  xdigit: "0-9A-Fa-f",
};
const SPELLINGS: Readonly<Record<string, string>> = { "\\A": "^", "\\z": "$", "(?P<": "(?<" };

/** The texts that equal or match one of the patterns; undefined if that takes too long. An invalid pattern only matches itself. */
export function matchingTexts(texts: readonly string[], patterns: readonly string[]): ReadonlySet<string> | undefined {
  const forms = patterns.flatMap((pattern) => compile(pattern) ?? []);
  const select = (): ReadonlySet<string> =>
    new Set(texts.filter((text) => patterns.includes(text) || forms.some((form) => form.test(text))));
  if (!patterns.some((pattern) => /[*+?{(]/.test(pattern))) return select();
  try {
    return runInNewContext("select()", { select }, { timeout: MATCH_MS_MAX }) as ReadonlySet<string>;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw error;
    return undefined;
  }
}

function compile(pattern: string): RegExp | undefined {
  const ignoresCase = pattern.startsWith("(?i)");
  const source = pattern
    .slice(ignoresCase ? "(?i)".length : 0)
    .replace(/\\.|\(\?P<|\[:([a-z]+):\]/g, (text, name?: string) =>
      name !== undefined && Object.hasOwn(CLASSES, name) ? (CLASSES[name] ?? text) : (SPELLINGS[text] ?? text),
    );
  try {
    return new RegExp(source, ignoresCase ? "i" : "");
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return undefined;
  }
}
