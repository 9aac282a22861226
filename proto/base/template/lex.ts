// Splits a Go template into text and actions, and each action into tokens. Removes comments and applies trim markers.

import { invalid } from "./syntax.ts";

/** Text, or the tokens between {{ and }}. */
export type Piece = string | readonly string[];

/** Unlike Go, allows hyphens inside a field's name, which is convenient for labels. */
const FIELDS = String.raw`(?:\.[\p{L}_](?:[\p{L}\p{N}_]|-(?!\}))*)`;
const TOKEN = new RegExp(
  [
    String.raw`"(?:\\.|[^"\\])*"`,
    String.raw`'(?:\\.|[^'\\])*'`,
    "`[^`]*`",
    String.raw`[+-]?\.?\d(?:[eE][+-]|[\w.])*`,
    String.raw`(?:\)|\$[\p{L}\p{N}_]*)${FIELDS}*`,
    `${FIELDS}+`,
    String.raw`[\p{L}_][\p{L}\p{N}_]*`,
    ":=|[=|(,.]",
  ].join("|"),
  "suy",
);
const OPEN = /\{\{(?:-(?!\d)(\s)?)?/y;
const CLOSE = /(\s)?(-)?\}\}/y;
const WHITESPACE = " \t\r\n";

/** Throws InvalidArgument. */
export function lex(source: string): readonly Piece[] {
  const pieces: Piece[] = [];
  let [position, trimsNext] = [0, false];
  for (;;) {
    const open = source.indexOf("{{", position);
    const marker = open < 0 ? null : matchAt(OPEN, source, open);
    let [start, end] = [position, marker === null ? source.length : open];
    if (trimsNext) while (start < end && WHITESPACE.includes(source.charAt(start))) start += 1;
    if (marker?.[1] !== undefined) while (start < end && WHITESPACE.includes(source.charAt(end - 1))) end -= 1;
    if (start < end) pieces.push(source.slice(start, end));
    if (marker === null) return pieces;
    const action = lexAction(source, open + marker[0].length);
    if (action.tokens.length > 0 || !action.hasComment) pieces.push(action.tokens);
    ({ position, trimsNext } = action);
  }
}

interface Action {
  readonly tokens: readonly string[];
  readonly hasComment: boolean;
  /** The index after }}. */
  readonly position: number;
  readonly trimsNext: boolean;
}

function lexAction(source: string, start: number): Action {
  const tokens: string[] = [];
  let [position, hasComment] = [start, false];
  while (position < source.length) {
    const close = matchAt(CLOSE, source, position);
    if (close !== null) {
      const trimsNext = close[1] !== undefined && close[2] !== undefined;
      return { tokens, hasComment, position: position + close[0].length, trimsNext };
    }
    if (WHITESPACE.includes(source.charAt(position))) {
      position += 1;
    } else if (tokens.length === 0 && source.startsWith("/*", position)) {
      const end = source.indexOf("*/", position + 2);
      if (end < 0) throw invalid("unclosed comment: missing */");
      [position, hasComment] = [end + 2, true];
    } else {
      const token = matchAt(TOKEN, source, position)?.[0];
      if (token === undefined) throw invalid(whyNoToken(source.charAt(position)));
      tokens.push(token);
      position += token.length;
    }
  }
  throw invalid("unclosed action: missing }}");
}

function whyNoToken(character: string): string {
  if ("\"'`".includes(character)) return `unterminated string: missing ${character}`;
  if (character === "}") return "unclosed action: missing }}";
  return `unexpected ${JSON.stringify(character)} in an action; for literal braces, write {{"{{"}}`;
}

function matchAt(pattern: RegExp, source: string, position: number): RegExpExecArray | null {
  pattern.lastIndex = position;
  return pattern.exec(source);
}
