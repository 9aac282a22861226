// Counts the values and services of a YAML file from its text, so that a file over a limit is rejected before it takes
// more time and memory than one within it.

import { CST } from "yaml";

/**
 * Returns a function that takes the lexemes of a file in order, and calls `onValue` for each list item and mapping entry.
 * Aliases are not expanded. A stray bracket or scalar counts too, because the parser stores an error for each.
 */
export function valueCounter(onValue: () => void): (lexeme: string) => void {
  let depth = 0;
  let [isPlain, followsScalar] = [false, false];
  return (lexeme) => {
    const first: string = isPlain ? "'" : lexeme.charAt(0);
    isPlain = first === CST.SCALAR;
    if (isPlain || first === " " || first === "\t") return;
    const isScalar = first === "'" || first === '"' || first === "*" || first === "&" || first === "!";
    const opens = first === "[" || first === "{";
    const closes = first === "]" || first === "}";
    const startsItem = opens || first === "," || first === "-" || first === "?";
    if (isScalar ? followsScalar : startsItem || (depth === 0 && (closes || first === ":"))) onValue();
    depth = Math.max(0, depth + Number(opens) - Number(closes));
    // A block scalar includes its last line break.
    followsScalar = isScalar && !lexeme.endsWith("\n");
  };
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
