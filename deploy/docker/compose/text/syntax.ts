// Parses YAML as leniently as Docker does. The yaml package follows the standard, which requires indented continuation
// lines in quoted strings and [lists], and a space before a comment. Real files break both rules, so this repairs the
// text and parses it again.

import { type Document, Lexer, LineCounter, isCollection, isScalar, parseAllDocuments, visit } from "yaml";
import { valueCounter } from "./count.ts";

interface Parsed {
  readonly documents: readonly Document.Parsed[];
  readonly lines: LineCounter;
}

export interface ValueLimit {
  readonly valuesMax: number;
  /** Called for each value of the file, and throws if there are too many. */
  readonly onValue: () => void;
}

/** The characters that may be parsed again in total, per value that a file may have. Beyond it, the error is reported. */
const REREAD_PER_VALUE = 16;
/** Matches quoted strings, comments, brackets, and a dash that is an item by itself. */
const FLOW_TOKEN = /(?<!\w)(?:"[^"\\]*(?:\\.[^"\\]*)*"|(?:'[^']*')+)|(?<=\s)#[^\n]*|[[\]{}]|-(?=[,\]])(?<=[[,]\s*-)/gs;

/** All scalars are strings, and aliases are not resolved. Errors are left in the documents. */
export function parseLeniently(written: string, { onValue, valuesMax }: ValueLimit): Parsed {
  const rereadMax = valuesMax * REREAD_PER_VALUE;
  // The parser takes over 1 kB per value and the lexer almost nothing, so the limit is checked on the lexemes first.
  const count = valueCounter(onValue);
  for (const lexeme of new Lexer().lex(written)) count(lexeme);
  let text = written;
  let parsed = parse(text);
  for (let reread = 0; reread < rereadMax; reread += text.length) {
    const next = repaired(text, parsed, rereadMax);
    if (next === undefined) break;
    const again = parse(next.text);
    if ((firstError(again)?.offset ?? Infinity) < next.end) break;
    [text, parsed] = [next.text, again];
  }
  return parsed;
}

function parse(text: string): Parsed {
  const lines = new LineCounter();
  const options = { schema: "failsafe", resolveKnownTags: false, merge: false, uniqueKeys: false, prettyErrors: false };
  const documents = parseAllDocuments(text, { ...options, lineCounter: lines });
  for (const document of documents)
    document.errors = document.errors.filter(({ message }) => !message.startsWith("Comments must be separated"));
  return { documents, lines };
}

function firstError({ documents }: Parsed): { readonly document: Document; readonly offset: number } | undefined {
  const document = documents.find(({ errors }) => errors.length > 0);
  const error = document?.errors[0];
  if (document === undefined || error === undefined || error.code === "RESOURCE_EXHAUSTION") return undefined;
  return { document, offset: error.pos[0] };
}

/**
 * Indents the quoted string or brackets around the first error, and returns the new text and where they end. Line
 * numbers are preserved.
 */
function repaired(
  text: string,
  parsed: Parsed,
  lengthMax: number,
): { readonly text: string; readonly end: number } | undefined {
  const fault = firstError(parsed);
  if (fault === undefined) return undefined;
  // A | or > on the line below its key.
  if (/^[|>][-+]? *\n/.test(text.slice(fault.offset)))
    return { text: `${text.slice(0, fault.offset)} ${text.slice(fault.offset)}`, end: fault.offset + 2 };
  const start = lastOpening(fault.document, fault.offset);
  const length = start === undefined ? 0 : flowLength(text.slice(start));
  if (start === undefined || start + length <= fault.offset) return undefined;
  const column = Math.min(start - text.lastIndexOf("\n", start), 100);
  const indented = text.slice(start, start + length).replaceAll("\n", `\n${" ".repeat(column)}`);
  if (indented.length > lengthMax) return undefined;
  const flow = indented.replace(FLOW_TOKEN, standard);
  return { text: text.slice(0, start) + flow + text.slice(start + length), end: start + flow.length + 1 };
}

/** Standard YAML allows neither [wget, -O, -] nor \' inside double quotes. */
function standard(token: string): string {
  if (token === "-") return '"-"';
  return token.startsWith('"') ? token.replace(/\\./gs, (escape) => (escape === "\\'" ? "'" : escape)) : token;
}

function lastOpening(document: Document, before: number): number | undefined {
  let opening: number | undefined;
  visit(document, {
    Node(_, node) {
      const start = node.range?.[0] ?? 0;
      if (start >= before) return visit.BREAK;
      const isFlow = isCollection(node) ? node.flow : isScalar(node) && node.type?.startsWith("QUOTE");
      if (isFlow !== true) return undefined;
      opening = start;
      return visit.SKIP;
    },
  });
  return opening;
}

/** The length of the quoted string or brackets at the start of the text, or 0 if they are never closed. */
function flowLength(text: string): number {
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(FLOW_TOKEN)) {
    if (depth === 0 && index > 0) return 0;
    if ("[{".includes(token)) depth += 1;
    if ("]}".includes(token)) depth -= 1;
    if (depth === 0) return index + token.length;
  }
  return 0;
}
