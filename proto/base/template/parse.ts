// Parses the structure of a Go template: blocks, named templates and the scope of variables.

import type { Functions } from "./functions.ts";
import { type Piece, lex } from "./lex.ts";
import { literalOf } from "./literal.ts";
import { parsePipeline } from "./pipeline.ts";
import { type Block, DEPTH_MAX, type Node, type ParsedTemplate, type Pipeline, invalid } from "./syntax.ts";

interface Parser {
  readonly functions: Functions;
  readonly pieces: readonly Piece[];
  readonly defined: Map<string, readonly Node[]>;
  position: number;
}

interface Scope {
  readonly variables: Set<string>;
  readonly depth: number;
  readonly isInRange: boolean;
}

interface List {
  readonly nodes: readonly Node[];
  /** The {{end}} or {{else ...}} that ended the list. Empty at the end of the template. */
  readonly end: readonly string[];
}

/** Throws InvalidArgument. */
export function parseTemplate(source: string, functions: Functions): ParsedTemplate {
  const parser: Parser = { functions, pieces: lex(source), defined: new Map(), position: 0 };
  const { nodes, end } = parseList(parser, { variables: new Set(["$"]), depth: 0, isInRange: false });
  if (end.length > 0) throw unexpected(end);
  return { nodes, defined: parser.defined };
}

function parseList(parser: Parser, scope: Scope): List {
  if (scope.depth > DEPTH_MAX) throw invalid("blocks are nested too deeply");
  const nodes: Node[] = [];
  for (;;) {
    const piece = parser.pieces[parser.position++];
    if (piece === undefined) return { nodes, end: [] };
    if (typeof piece === "string") nodes.push({ kind: "text", text: piece });
    else if (piece[0] === "end" || piece[0] === "else") return { nodes, end: piece };
    else nodes.push(...parseAction(parser, piece, scope));
  }
}

/** Parses a list that only {{end}} can end. */
function parseToEnd(parser: Parser, scope: Scope): readonly Node[] {
  const { nodes, end } = parseList(parser, scope);
  if (end.join(" ") !== "end") throw unexpected(end);
  return nodes;
}

function parseAction(parser: Parser, tokens: readonly string[], scope: Scope): readonly Node[] {
  const [word, ...rest] = tokens;
  if (word === "if" || word === "with" || word === "range") return [parseBlock(parser, word, rest, scope)];
  if (word === "define" || word === "block" || word === "template") return parseNamed(parser, tokens, scope);
  if (word === "break" || word === "continue") {
    if (!scope.isInRange || rest.length > 0) throw unexpected(tokens);
    return [{ kind: word }];
  }
  return [{ kind: "action", pipeline: declaring(parser, tokens, scope) }];
}

function parseBlock(parser: Parser, kind: Block["kind"], head: readonly string[], outer: Scope): Block {
  const declaredBefore = outer.variables.size;
  const scope = { ...outer, depth: outer.depth + 1 };
  const pipeline = declaring(parser, head, scope);
  const { nodes: body, end } = parseList(parser, { ...scope, isInRange: scope.isInRange || kind === "range" });
  const otherwise = parseElse(parser, end, scope);
  if (scope.variables.size > declaredBefore)
    for (const name of [...scope.variables].slice(declaredBefore)) scope.variables.delete(name);
  return { kind, pipeline, body, otherwise };
}

/** {{else if ...}} is an {{if}} nested in the {{else}}, sharing one {{end}}. */
function parseElse(parser: Parser, end: readonly string[], scope: Scope): readonly Node[] {
  const [word, next, ...head] = end;
  if (word === "end" && next === undefined) return [];
  if (word === "else" && next === undefined) return parseToEnd(parser, scope);
  if (word === "else" && (next === "if" || next === "with")) return [parseBlock(parser, next, head, scope)];
  throw unexpected(end);
}

/** {{define}} creates a named template, {{template}} runs one, and {{block}} does both. */
function parseNamed(parser: Parser, tokens: readonly string[], scope: Scope): readonly Node[] {
  const [word, quoted = "", ...rest] = tokens;
  const name = literalOf(quoted);
  if (typeof name !== "string") throw invalid(`{{${word}}} needs a name in quotes`);
  if (word === "define" && (scope.depth > 0 || rest.length > 0)) throw unexpected(tokens);
  if (word !== "template")
    parser.defined.set(
      name,
      parseToEnd(parser, { variables: new Set(["$"]), depth: scope.depth + 1, isInRange: false }),
    );
  if (word === "define") return [];
  const { expression } = parsePipeline(rest.length > 0 ? rest : ["nil"], {
    functions: parser.functions,
    variables: scope.variables,
  });
  return [{ kind: "template", name, input: expression }];
}

/** Limits the cost of tracking scopes. */
const VARIABLES_MAX = 1_000;

function declaring({ functions }: Parser, tokens: readonly string[], { variables }: Scope): Pipeline {
  const pipeline = parsePipeline(tokens, { functions, variables });
  for (const name of pipeline.names) variables.add(name);
  if (variables.size > VARIABLES_MAX) throw invalid(`more than ${VARIABLES_MAX} variables are in scope`);
  return pipeline;
}

function unexpected(tokens: readonly string[]): Error {
  return invalid(tokens.length === 0 ? "missing {{end}}" : `unexpected {{${tokens.join(" ")}}}`);
}
