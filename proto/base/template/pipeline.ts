// Parses the pipeline inside an action: declarations, operands and calls.

import type { Functions } from "./functions.ts";
import { literalOf } from "./literal.ts";
import { DEPTH_MAX, type Expression, type Pipeline, invalid } from "./syntax.ts";

/** The names that a pipeline can use. */
export interface Names {
  readonly functions: Functions;
  readonly variables: ReadonlySet<string>;
}

interface State extends Names {
  readonly tokens: readonly string[];
  position: number;
}

/** The only Docker field that takes an argument. */
const METHOD = "Label";

/** Throws InvalidArgument. */
export function parsePipeline(tokens: readonly string[], known: Names): Pipeline {
  const at = tokens[1] === "," ? 3 : 1;
  const operator = tokens[at];
  const sets = operator === ":=" || operator === "=";
  const names = sets ? tokens.slice(0, at).filter((_, index) => index !== 1) : [];
  for (const name of names) {
    if (!/^\$[^.]*$/.test(name)) throw invalid(`unexpected "${operator}" after ${name}: only a variable can be set`);
    if (operator === "=") checkDeclared(name, known);
  }
  const state = { ...known, tokens, position: sets ? at + 1 : 0 };
  const expression = parsePipe(state, 0);
  const rest = tokens[state.position];
  if (rest !== undefined) throw invalid(`unexpected "${rest}" in "${tokens.join(" ")}"`);
  return { names, isDeclaration: operator === ":=", expression };
}

function parsePipe(state: State, depth: number): Expression {
  let left = parseCommand(state, depth);
  for (let stage = depth + 1; state.tokens[state.position] === "|"; stage += 1) {
    state.position += 1;
    const right = parseCommand(state, stage);
    if (!takesArguments(right)) throw invalid("only a function can follow |");
    left = { ...right, args: [...right.args, left] };
  }
  return left;
}

function takesArguments(expression: Expression): expression is Extract<Expression, { args: unknown }> {
  return expression.kind === "field" ? expression.path.at(-1) === METHOD : "args" in expression;
}

function parseCommand(state: State, depth: number): Expression {
  if (depth > DEPTH_MAX) throw invalid("an expression is nested too deeply");
  const isGroup = state.tokens[state.position] === "(";
  const first = parseOperand(state, depth);
  if (isGroup || !takesArguments(first)) return first;
  const args: Expression[] = [];
  while (!endsCommand(state.tokens[state.position])) args.push(parseOperand(state, depth));
  return { ...first, args };
}

function endsCommand(token: string | undefined): boolean {
  return token === undefined || token === "|" || token.startsWith(")");
}

function parseOperand(state: State, depth: number): Expression {
  const token = state.tokens[state.position++];
  if (token === undefined || endsCommand(token)) throw invalid("missing value");
  const value = literalOf(token);
  if (value !== undefined) return { kind: "literal", value };
  if (token === "(") {
    const inner = parsePipe(state, depth + 1);
    const [end, ...path] = (state.tokens[state.position++] ?? "").split(".");
    if (end !== ")") throw invalid("missing )");
    return fieldOf(inner, path);
  }
  if (token === ".") return { kind: "dot" };
  const [name = "", ...path] = token.split(".");
  if (name === "") return fieldOf({ kind: "dot" }, path);
  if (name.startsWith("$")) {
    checkDeclared(name, state);
    return fieldOf({ kind: "variable", name }, path);
  }
  if (token === "and" || token === "or") return { kind: token, args: [] };
  const fn = Object.hasOwn(state.functions, token) ? state.functions[token] : undefined;
  if (fn !== undefined) return { kind: "call", fn, args: [] };
  throw invalid(/^[:=,]/.test(token) ? `unexpected "${token}"` : `function "${token}" is not defined`);
}

function fieldOf(of: Expression, path: readonly string[]): Expression {
  return path.length === 0 ? of : { kind: "field", of, path, args: [] };
}

function checkDeclared(name: string, { variables }: Names): void {
  if (!variables.has(name)) throw invalid(`undefined variable "${name}"`);
}
