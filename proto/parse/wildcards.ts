// Matches parsed wildcard patterns without backtracking, in O(pattern length * text length). Callers parse the syntax.

import { never } from "../base/assert.ts";

export type PatternToken =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "one"; readonly takes: (codePoint: number) => boolean }
  /** Any text, text without a slash, and text that ends with a slash. Each also matches the empty string. */
  | { readonly kind: "any" | "name" | "folders" };

/** All positions, ascending, at which a match that starts at `from` can end. */
export function matchEnds(pieces: readonly PatternToken[], text: string, from = 0): readonly number[] {
  let positions: readonly number[] = [from];
  for (const piece of pieces) {
    positions = after(piece, text, positions);
    if (positions.length === 0) break;
  }
  return positions;
}

/** The length, in UTF-16 units, of the character at a position. */
export function widthAt(text: string, at: number): number {
  return (text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1;
}

function after(piece: PatternToken, text: string, positions: readonly number[]): readonly number[] {
  switch (piece.kind) {
    case "text":
      return positions.filter((at) => text.startsWith(piece.text, at)).map((at) => at + piece.text.length);
    case "one":
      return positions
        .filter((at) => at < text.length && piece.takes(text.codePointAt(at) ?? 0))
        .map((at) => at + widthAt(text, at));
    case "any":
    case "name":
    case "folders":
      return afterStar(piece.kind, text, positions);
    default:
      return never(piece);
  }
}

function afterStar(kind: "any" | "name" | "folders", text: string, positions: readonly number[]): readonly number[] {
  const ends: number[] = [];
  let next = 0;
  let isReached = false;
  for (let at = positions[0] ?? 0; at <= text.length; at += widthAt(text, at)) {
    if (at === positions[next]) {
      next++;
      isReached = true;
    } else if (kind === "folders") isReached = text[at - 1] === "/";
    else if (kind === "name" && text[at - 1] === "/") isReached = false;
    if (isReached) ends.push(at);
  }
  return ends;
}
