// Matches the patterns of ${NAME#pattern}, ${NAME%pattern} and ${NAME/pattern/text}. Supports `*` and `?`, but not
// brackets.

import { loadRe2 } from "../../../proto/base/on-demand.cjs";

interface Match {
  readonly value: string;
  readonly pattern: string;
}

/** `sign` is #, ##, % or %%. */
export function trimmed({ value, pattern }: Match, sign: string): string {
  const isLongest = sign.length === 2;
  // The group holds what remains. Before a suffix, the longer it is, the shorter the suffix.
  const source = sign.startsWith("%")
    ? `^(${isLongest ? ".*?" : ".*"})${sourceOf(pattern, ".*")}$`
    : `^${sourceOf(pattern, isLongest ? ".*" : ".*?")}(.*)$`;
  const matcher = loadRe2().RE2JS.compile(`(?s)${source}`).matcher(value);
  return matcher.find() ? (matcher.group(1) ?? "") : value;
}

/** Returns the text before, between and after the first match or all matches. Matches are greedy. */
export function aroundMatches({ value, pattern }: Match, isAll: boolean): readonly string[] {
  const matcher = loadRe2()
    .RE2JS.compile(`(?s)${sourceOf(pattern, ".*")}`)
    .matcher(value);
  const parts: string[] = [];
  let kept = 0;
  while ((isAll || parts.length === 0) && matcher.find()) {
    // As in Go, an empty match directly after another match does not count.
    if (parts.length > 0 && matcher.end() === kept) continue;
    parts.push(value.slice(kept, matcher.start()));
    kept = matcher.end();
  }
  return [...parts, value.slice(kept)];
}

/** The pattern as a regular expression, with `star` for each star. */
function sourceOf(pattern: string, star: string): string {
  return pattern.replaceAll(/\\?(.)/gsu, (word, text: string) => {
    if (word === "*") return star;
    return word === "?" ? "." : loadRe2().RE2JS.quote(text);
  });
}
