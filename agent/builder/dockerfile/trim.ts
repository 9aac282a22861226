// Matches the patterns of ${NAME#pattern}, ${NAME%pattern} and ${NAME/pattern/text}. Supports `*` and `?`, but not
// brackets.

import { type PatternToken, matchEnds, widthAt } from "../../../proto/parse/wildcards.ts";

interface Match {
  readonly value: string;
  readonly pattern: string;
}

/** `sign` is #, ##, % or %%. */
export function trimmed({ value, pattern }: Match, sign: string): string {
  const pieces = piecesOf(pattern);
  const isAtEnd = sign.startsWith("%");
  const ends = isAtEnd
    ? matchEnds(pieces.toReversed(), Array.from(value).toReversed().join(""))
    : matchEnds(pieces, value);
  const length = ends.at(sign.length === 1 ? 0 : -1) ?? 0;
  return isAtEnd ? value.slice(0, value.length - length) : value.slice(length);
}

/** Returns the text before, between and after the first match or all matches. Matches are greedy. */
export function aroundMatches({ value, pattern }: Match, isAll: boolean): readonly string[] {
  const pieces = piecesOf(pattern);
  const star = pieces.findIndex(({ kind }) => kind === "any");
  const head = star < 0 ? pieces : pieces.slice(0, star);
  const parts: string[] = [];
  let kept = 0;
  for (let at = 0; at <= value.length; at = Math.max(kept, at + widthAt(value, at))) {
    if (matchEnds(head, value, at).length === 0) continue;
    const end = matchEnds(pieces, value, at).at(-1);
    if (end !== undefined) {
      parts.push(value.slice(kept, at));
      kept = end;
    }
    // A star has already covered everything that a later start could match.
    if (!isAll || star >= 0) break;
  }
  return [...parts, value.slice(kept)];
}

/** Returns one piece per character, so that the pattern can be reversed. */
function piecesOf(pattern: string): readonly PatternToken[] {
  return Array.from(pattern.matchAll(/\\?(.)/gsu), ([word, text = ""]): PatternToken => {
    if (word === "*") return { kind: "any" };
    return word === "?" ? { kind: "one", takes: () => true } : { kind: "text", text };
  });
}
