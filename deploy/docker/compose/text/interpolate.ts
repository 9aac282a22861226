// Interpolates variables in a string: $V, ${V}, ${V:-default}, ${V:?error}, ${V:+other}, the last three also without
// the colon, and $$. The caller supplies the values.

import { SwarmError, invalid } from "../../../../proto/base/errors.ts";
import type { Dialect } from "../read-context.ts";

export interface InterpolationScope {
  readonly dialect: Dialect;
  lookUp(name: string): string | undefined;
  /** Called for a variable with no value and no default, which becomes an empty string. */
  missing(name: string): void;
  /** Called for ${V:+other}, which `docker stack` rejects. */
  onAlternative?(): void;
}

const NESTING_MAX = 32;
const LENGTH_MAX = 16 * 1_048_576;
const OPENING = /\$(?:(\$)|([a-z_]\w*)|\{([a-z_]\w*)(\}|:?[-?+]))?/iy;

/** Throws InvalidArgument. The message never includes the text, which may be a password. */
export function interpolate(text: string, scope: InterpolationScope, depth = 0): string {
  if (depth > NESTING_MAX) throw invalid(`variables are nested more than ${NESTING_MAX} deep`);
  let result = "";
  let from = 0;
  for (let at = text.indexOf("$"); at >= 0; at = text.indexOf("$", from)) {
    const { value, end } = expand(text, { at, depth }, scope);
    result += text.slice(from, at) + value;
    if (result.length > LENGTH_MAX)
      throw invalid(`the value is longer than ${LENGTH_MAX} characters after interpolation`);
    from = end;
  }
  return result + text.slice(from);
}

function expand(
  text: string,
  { at, depth }: { readonly at: number; readonly depth: number },
  scope: InterpolationScope,
): { readonly value: string; readonly end: number } {
  OPENING.lastIndex = at;
  const [opening = "", dollar, bare, name = bare, operator = "}"] = OPENING.exec(text) ?? [];
  const end = at + opening.length;
  const isStack = scope.dialect === "stack";
  if (name === undefined) {
    if (dollar === undefined && (isStack || text[end] === "{")) throw malformed(at);
    return { value: "$", end };
  }
  const value = scope.lookUp(name);
  if (operator === "}") {
    if (value === undefined) scope.missing(name);
    return { value: value ?? "", end };
  }
  const close = closing(text, end, scope.dialect);
  if (close < 0) throw malformed(at);
  const isAlternative = operator.endsWith("+");
  if (isAlternative) scope.onAlternative?.();
  const written = text.slice(end, close);
  // `docker stack` treats a default as plain text, and files rely on that for unescaped password hashes.
  const isPlain = isStack && !isAlternative && !written.includes("${");
  const word = (): string => (isPlain ? written : interpolate(written, scope, depth + 1));
  const given = value === "" && operator.startsWith(":") ? undefined : value;
  if (isAlternative) return { value: given === undefined ? "" : word(), end: close + 1 };
  if (operator.endsWith("?") && given === undefined)
    throw invalid(`required variable ${name} is missing a value${written === "" ? "" : `: ${word()}`}`);
  return { value: given ?? word(), end: close + 1 };
}

/** The index of the brace that closes a default, or -1. Compose allows balanced braces inside: ${A:-{"a":1}}. */
function closing(text: string, from: number, dialect: Dialect): number {
  let open = 1;
  for (let at = from; at < text.length; at += 1) {
    if (text[at] === "{" && (dialect === "compose" || text[at - 1] === "$")) open += 1;
    if (text[at] === "}") open -= 1;
    if (open === 0) return at;
  }
  return -1;
}

function malformed(at: number): SwarmError {
  return invalid(`invalid interpolation format at character ${at + 1}; you may need to escape any $ with another $`);
}
