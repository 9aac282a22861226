// Parses and evaluates Go template expressions (operands, calls and pipelines inside {{ }}) over JSON values.

import { SwarmError } from "./errors.ts";

export type Expression =
  | { readonly kind: "field"; readonly path: readonly string[] }
  /** "$name.Path". "$" is the template's input. */
  | { readonly kind: "variable"; readonly name: string; readonly path: readonly string[] }
  | { readonly kind: "literal"; readonly value: string | number | boolean | null }
  /** "(index .Ports 0).HostPort" */
  | { readonly kind: "group"; readonly inner: Expression; readonly path: readonly string[] }
  /** A field that is a function: '.Label "name"'. */
  | { readonly kind: "method"; readonly path: readonly string[]; readonly args: readonly Expression[] }
  | { readonly kind: "call"; readonly fn: Fn; readonly args: readonly Expression[] };

/** The values that an expression can read. */
export interface Scope {
  readonly dot: unknown;
  readonly variables: ReadonlyMap<string, unknown>;
}

type Fn = (args: readonly unknown[]) => unknown;

export type Functions = Readonly<Record<string, Fn>>;

const FUNCTIONS: Functions = {
  json: ([value]) => JSON.stringify(value ?? null),
  upper: ([value]) => formatValue(value).toUpperCase(),
  lower: ([value]) => formatValue(value).toLowerCase(),
  title: ([value]) => formatValue(value).replace(/\b\w/g, (letter) => letter.toUpperCase()),
  len: ([value]) =>
    typeof value === "string" || Array.isArray(value) ? value.length : Object.keys(Object(value) as object).length,
  // Accepts the list as either argument, because both `.List | join ","` and `join .List ","` are in use.
  join: ([first, second]) =>
    Array.isArray(first) ? joined(first, formatValue(second)) : joined([second].flat(), formatValue(first)),
  split: ([text, separator]) => formatValue(text).split(formatValue(separator)),
  truncate: ([text, length]) => formatValue(text).slice(0, Number(length)),
  pad: ([text, before, after]) => " ".repeat(widthOf(before)) + formatValue(text) + " ".repeat(widthOf(after)),
  println: (args) => `${joined(args, " ")}\n`,
  print: (args) => joined(args, ""),
  printf: ([format, ...values]) => printf(formatValue(format), values),
  index: ([value, ...keys]) => keys.reduce((inner, key) => member(inner, formatValue(key)), value),
  slice: ([value, from = 0, to]) =>
    (Array.isArray(value) ? value : formatValue(value)).slice(Number(from), to === undefined ? undefined : Number(to)),
  eq: ([first, ...others]) => others.some((other) => isSame(first, other)),
  ne: ([first, second]) => !isSame(first, second),
  lt: ([first, second]) => Number(first) < Number(second),
  gt: ([first, second]) => Number(first) > Number(second),
  le: ([first, second]) => Number(first) <= Number(second),
  ge: ([first, second]) => Number(first) >= Number(second),
  and: (args) => (args.every(isTrue) ? args.at(-1) : args.find((value) => !isTrue(value))),
  or: (args) => (args.some(isTrue) ? args.find(isTrue) : args.at(-1)),
  not: ([value]) => !isTrue(value),
};

/** As in Go, zero values are false. */
export function isTrue(value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0;
  if (typeof value === "object" && value !== null) return Object.keys(value).length > 0;
  return Boolean(value);
}

/** Our JSON omits empty fields, so a missing field equals every zero value. */
function isSame(first: unknown, second: unknown): boolean {
  return first === second || (first === undefined && !isTrue(second)) || (second === undefined && !isTrue(first));
}

/** Limits padding so that a template cannot exhaust memory. */
const WIDTH_MAX = 1_000;

function widthOf(value: unknown): number {
  const width = Number(value);
  if (Math.abs(width) <= WIDTH_MAX) return width;
  throw invalid(`invalid width ${formatValue(value)}: the maximum is ${WIDTH_MAX}`);
}

/** Limits concatenation in characters, because a template could double a string repeatedly. */
const TEXT_MAX = 1_048_576;

function joined(list: readonly unknown[], separator: string): string {
  const texts = list.map(formatValue);
  const length = texts.reduce((sum, text) => sum + text.length + separator.length, 0);
  if (length > TEXT_MAX) throw invalid(`the result is longer than ${TEXT_MAX} characters`);
  return texts.join(separator);
}

/** Parses one pipeline: `json .Spec`, `.Labels | json`, `index .Labels "a"`. Throws InvalidArgument. */
export function parseExpression(text: string, more: Functions): Expression {
  const tokens = text.match(/"(?:\\.|[^"\\])*"|`[^`]*`|\||\(|\)(?:\.[A-Za-z_]\w*)*|[^\s()|"`]+/g) ?? [];
  const state = { tokens, more, position: 0 };
  const expression = parsePipe(state);
  if (state.position < tokens.length) throw invalid(`unexpected "${tokens[state.position] ?? ""}" in "${text}"`);
  return expression;
}

interface State {
  readonly more: Functions;
  readonly tokens: readonly string[];
  position: number;
}

function parsePipe(state: State): Expression {
  let left = parseCall(state);
  while (state.tokens[state.position] === "|") {
    state.position += 1;
    const right = parseCall(state);
    if (right.kind !== "call") throw invalid("only a function can follow |");
    left = { kind: "call", fn: right.fn, args: [...right.args, left] };
  }
  return left;
}

/** The only Docker field that takes an argument. */
const METHOD = "Label";

function parseCall(state: State): Expression {
  const first = parseOperand(state);
  if (first.kind !== "call" && (first.kind !== "field" || first.path.at(-1) !== METHOD)) return first;
  const args: Expression[] = [];
  for (;;) {
    const token = state.tokens[state.position];
    if (token === undefined || token === "|" || token.startsWith(")")) break;
    args.push(parseOperand(state));
  }
  if (first.kind === "call") return { ...first, args };
  return args.length === 0 ? first : { kind: "method", path: first.path, args };
}

function parseOperand(state: State): Expression {
  const token = state.tokens[state.position++];
  if (token === undefined || token === "|" || token.startsWith(")")) throw invalid("missing value");
  if (token === "(") {
    const inner = parsePipe(state);
    const [end, ...path] = (state.tokens[state.position++] ?? "").split(".");
    if (end !== ")") throw invalid("missing )");
    return { kind: "group", inner, path };
  }
  if (token.startsWith('"')) return { kind: "literal", value: JSON.parse(token) as string };
  if (token.startsWith("`")) return { kind: "literal", value: token.slice(1, -1) };
  if (/^-?\d+(\.\d+)?$/.test(token)) return { kind: "literal", value: Number(token) };
  if (token === "true" || token === "false") return { kind: "literal", value: token === "true" };
  if (token === "nil") return { kind: "literal", value: null };
  if (/^\$\w*(\.[A-Za-z_][\w-]*)*$/.test(token)) {
    const [name = "", ...path] = token.split(".");
    return { kind: "variable", name, path };
  }
  if (token === ".") return { kind: "field", path: [] };
  if (/^(\.[A-Za-z_][\w-]*)+$/.test(token)) return { kind: "field", path: token.slice(1).split(".") };
  const fn = [FUNCTIONS, state.more].find((known) => Object.hasOwn(known, token))?.[token];
  if (fn !== undefined) return { kind: "call", fn, args: [] };
  throw invalid(`function "${token}" is not defined`);
}

/** Lists the field paths that an expression reads. Throws InvalidArgument for a variable that is not in `variables`. */
export function referencedFields(expression: Expression, variables: readonly string[]): readonly (readonly string[])[] {
  switch (expression.kind) {
    case "literal":
      return [];
    case "field":
      return [expression.path];
    case "variable":
      if (expression.name === "$") return [expression.path];
      // The fields that the variable was assigned from are already listed, and cover anything below it.
      if (variables.includes(expression.name)) return [];
      throw invalid(`undefined variable "${expression.name}"`);
    case "group":
      return referencedFields(expression.inner, variables);
    case "method":
      return [expression.path, ...expression.args.flatMap((arg) => referencedFields(arg, variables))];
    case "call":
      return expression.args.flatMap((arg) => referencedFields(arg, variables));
  }
}

/** Throws InvalidArgument for a field that does not exist. */
export function evaluate(expression: Expression, scope: Scope): unknown {
  switch (expression.kind) {
    case "literal":
      return expression.value;
    case "field":
      return expression.path.reduce(field, scope.dot);
    case "variable":
      return expression.path.reduce(field, scope.variables.get(expression.name));
    case "group":
      return expression.path.reduce(field, evaluate(expression.inner, scope));
    case "method": {
      const method = expression.path.reduce(field, scope.dot);
      if (typeof method !== "function") throw invalid(`.${expression.path.join(".")} takes no arguments`);
      return Reflect.apply(
        method,
        undefined,
        expression.args.map((arg) => formatValue(evaluate(arg, scope))),
      );
    }
    case "call":
      return expression.fn(expression.args.map((arg) => evaluate(arg, scope)));
  }
}

function field(value: unknown, name: string): unknown {
  if (value === undefined) throw invalid(`can't evaluate field ${name} of a missing field`);
  if (typeof value !== "object" || value === null) throw invalid(`can't evaluate field ${name} in a ${typeof value}`);
  const found = member(value, name);
  if (found === undefined) {
    // A key that differs only in case is a typo. Any other missing key is an empty field.
    const known = Object.keys(value);
    const near = known.find((key) => key.toLowerCase() === name.toLowerCase());
    if (near !== undefined) throw invalid(`can't evaluate field ${name}: did you mean .${near}?`);
  }
  return found;
}

function member(value: unknown, key: string): unknown {
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, key)) return undefined;
  return (value as Record<string, unknown>)[key];
}

/** Formats a value as Go does. A missing field prints as empty. */
export function formatValue(value: unknown): string {
  if (value === undefined) return "";
  if (typeof value === "function") throw invalid(`.${METHOD} requires a label name`);
  if (value === null) return "<no value>";
  if (Array.isArray(value)) return `[${value.map(formatValue).join(" ")}]`;
  if (typeof value === "object") {
    const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
    return `map[${entries.map(([key, inner]) => `${key}:${formatValue(inner)}`).join(" ")}]`;
  }
  return typeof value === "string" ? value : JSON.stringify(value);
}

function printf(format: string, values: readonly unknown[]): string {
  // Applies the length limit to the arguments.
  joined(values, "");
  let next = 0;
  return format.replace(/%(-?\d*)(?:\.(\d+))?([sdvqtf%])/g, (_, width: string, precision = "", subcommand: string) => {
    if (subcommand === "%") return "%";
    const value = values[next++];
    const digits = precision === "" ? undefined : widthOf(precision);
    const text =
      subcommand === "f" ? Number(value).toFixed(Math.min(digits ?? 6, 20)) : formatValue(value).slice(0, digits);
    const shown = subcommand === "q" ? JSON.stringify(text) : text;
    const length = Math.abs(widthOf(width));
    return width.startsWith("-") ? shown.padEnd(length) : shown.padStart(length);
  });
}

function invalid(reason: string): SwarmError {
  return new SwarmError("InvalidArgument", `template parsing error: ${reason}`);
}
