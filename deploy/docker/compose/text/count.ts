// Counts the values and services of a YAML file without parsing it, so that a file over a limit is rejected before it
// takes the time and memory.

import { CST, Lexer } from "yaml";

/**
 * Counts list items and mapping entries, until there are more than `max`. Aliases are not expanded. A stray bracket or
 * scalar counts too, because the parser stores an error for each.
 */
export function countValues(text: string, max: number): number {
  let [values, depth] = [0, 0];
  let [isPlain, followsScalar] = [false, false];
  for (const token of new Lexer().lex(text)) {
    const first: string = isPlain ? "'" : token.charAt(0);
    isPlain = first === CST.SCALAR;
    if (isPlain || first === " " || first === "\t") continue;
    const isScalar = first === "'" || first === '"' || first === "*" || first === "&" || first === "!";
    const opens = first === "[" || first === "{";
    const closes = first === "]" || first === "}";
    const startsItem = opens || first === "," || first === "-" || first === "?";
    if (isScalar ? followsScalar : startsItem || (depth === 0 && (closes || first === ":"))) values += 1;
    if (values > max) break;
    depth = Math.max(0, depth + Number(opens) - Number(closes));
    // A block scalar includes its last line break.
    followsScalar = isScalar && !token.endsWith("\n");
  }
  return values;
}

/** A lower limit on the number of services: the plain keys directly below the first `services` line. */
export function countServices(text: string): number {
  const start = /^services: *$/m.exec(text);
  if (start === null) return 0;
  const [block = ""] = text.slice(start.index + start[0].length).split(/^[^\s#]/m, 1);
  const [, indent] = /^( +)[^\s#]/m.exec(block) ?? [];
  if (indent === undefined) return 0;
  const keys = [...block.matchAll(/^( +)[\w.-]+:(?!\S)/gm)];
  return keys.filter(([, own]) => own === indent).length;
}
