// The subset of Go templates used in --format and in service specs: fields, variables, if, with, range, comparisons and
// Docker's extra functions. Unsupported syntax is rejected by name, and rendering has a step limit.

import { SwarmError } from "./errors.ts";
import {
  type Expression,
  type Functions,
  type Scope,
  evaluate,
  referencedFields,
  isTrue,
  parseExpression,
  formatValue,
} from "./template-expression.ts";

export interface Template {
  /** Throws InvalidArgument if rendering fails or takes more than `steps` (default: one million). */
  (value: unknown, steps?: number): string;
  /**
   * The field paths it reads, such as ["Service", "Name"]. Paths inside a range are relative to its items. Fields read
   * through variables are not listed.
   */
  readonly fields: readonly (readonly string[])[];
}

type Node =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "print"; readonly expression: Expression }
  /** {{$name := ...}}, in scope for the rest of its block. */
  | { readonly kind: "set"; readonly name: string; readonly expression: Expression }
  | Block;

interface Block {
  readonly kind: "if" | "with" | "range";
  /** {{range $key, $value := ...}}, {{with $value := ...}} */
  readonly names: readonly string[];
  readonly expression: Expression;
  readonly body: readonly Node[];
  readonly otherwise: readonly Node[];
}

/** Maximum nesting of blocks. */
const DEPTH_MAX = 32;
const STEPS_MAX = 1_000_000;
/** Output of this length counts as one step. */
const CHARACTERS_PER_STEP = 1_000;

/** Compiles a template, expanding \t and \n. Throws InvalidArgument for bad syntax. */
export function compileTemplate(text: string): Template {
  return compileFileTemplateText(text.replace(/\\t/g, "\t").replace(/\\n/g, "\n"), {});
}

/** Compiles the content of a file, where backslashes are literal. `more` adds functions. */
export function compileFileTemplateText(text: string, more: Functions): Template {
  const tokens = text.split(/(\{\{-?[\s\S]*?-?\}\})/);
  trimAround(tokens);
  const parser = { tokens, more, position: 0 };
  const { nodes, end } = parseUntil(parser, [], 0);
  if (end !== undefined) throw invalid(`unexpected {{${end}}}`);
  const template = (value: unknown, steps = STEPS_MAX): string =>
    render(nodes, { dot: value, variables: new Map([["$", value]]), budget: { steps } });
  return Object.assign(template, { fields: fieldsOfNodes(nodes, []) });
}

/** `outside` lists the variables that are already in scope. */
function fieldsOfNodes(nodes: readonly Node[], outside: readonly string[]): readonly (readonly string[])[] {
  const variables = [...outside];
  return nodes.flatMap((node) => {
    if (node.kind === "text") return [];
    const own = referencedFields(node.expression, variables);
    if (node.kind === "print") return own;
    if (node.kind === "set") {
      variables.push(node.name);
      return own;
    }
    const inside = [...variables, ...node.names];
    return [...own, ...fieldsOfNodes(node.body, inside), ...fieldsOfNodes(node.otherwise, inside)];
  });
}

/** `{{-` and `-}}` trim adjacent whitespace. */
function trimAround(tokens: string[]): void {
  tokens.forEach((token, index) => {
    if (token.startsWith("{{- ")) tokens[index - 1] = (tokens[index - 1] ?? "").trimEnd();
    if (token.startsWith("{{") && token.endsWith(" -}}")) tokens[index + 1] = (tokens[index + 1] ?? "").trimStart();
  });
}

interface Parser {
  readonly more: Functions;
  readonly tokens: readonly string[];
  position: number;
}

interface Parsed {
  readonly nodes: readonly Node[];
  /** The action that ended the list: "end", "else", "else if .Name". */
  readonly end: string | undefined;
}

const BLOCKS: readonly string[] = ["if", "with", "range"];

function parseUntil(parser: Parser, ends: readonly string[], depth: number): Parsed {
  if (depth > DEPTH_MAX) throw invalid("blocks are nested too deeply");
  const nodes: Node[] = [];
  while (parser.position < parser.tokens.length) {
    const token = parser.tokens[parser.position++] ?? "";
    if (!token.startsWith("{{") || !token.endsWith("}}")) {
      if (token.includes("{{")) throw invalid("unclosed action: missing }}");
      if (token !== "") nodes.push({ kind: "text", text: token });
      continue;
    }
    const action = token.slice(2, -2).replace(/^-/, "").replace(/-$/, "").trim();
    if (action.startsWith("/*")) continue;
    const [word = ""] = action.split(/\s+/, 1);
    if (word === "end" || word === "else") {
      if (ends.length > 0 && !ends.includes(word)) throw invalid(`unexpected {{${action}}}`);
      return { nodes, end: action };
    }
    nodes.push(BLOCKS.includes(word) ? parseBlock(parser, action, depth) : parseAction(parser, action));
  }
  if (ends.length > 0) throw invalid("missing {{end}}");
  return { nodes, end: undefined };
}

function parseAction(parser: Parser, action: string): Node {
  const { names, expression } = declaration(parser, action);
  const [name] = names;
  return name === undefined ? { kind: "print", expression } : { kind: "set", name, expression };
}

function parseBlock(parser: Parser, head: string, depth: number): Block {
  const [, word = "", rest = ""] = /^(\w+)\s*([\s\S]*)$/.exec(head) ?? [];
  const { nodes: body, end = "" } = parseUntil(parser, ["else", "end"], depth + 1);
  const kind = word === "if" || word === "with" ? word : "range";
  return { kind, ...declaration(parser, rest), body, otherwise: parseElse(parser, end, depth) };
}

/** {{else if ...}} is an {{if}} nested in the {{else}}, sharing one {{end}}. */
function parseElse(parser: Parser, end: string, depth: number): readonly Node[] {
  if (end === "end") return [];
  const next = end.slice("else".length).trim();
  if (next === "") return parseUntil(parser, ["end"], depth + 1).nodes;
  if (!/^(if|with)\s/.test(next)) throw invalid(`unexpected {{${end}}}`);
  return [parseBlock(parser, next, depth + 1)];
}

/** Parses "$key, $value := .Labels" or a plain expression. */
function declaration(
  { more }: Parser,
  text: string,
): { readonly names: readonly string[]; readonly expression: Expression } {
  const [, names, rest] = /^(\$\w+(?:\s*,\s*\$\w+)?)\s*:=([\s\S]*)$/.exec(text) ?? [];
  if (names === undefined || rest === undefined) return { names: [], expression: parseExpression(text, more) };
  return { names: names.split(",").map((name) => name.trim()), expression: parseExpression(rest, more) };
}

interface Rendering extends Scope {
  readonly budget: { steps: number };
}

function render(nodes: readonly Node[], scope: Rendering): string {
  let inner = scope;
  return nodes
    .map((node) => {
      inner.budget.steps -= 1;
      if (inner.budget.steps < 0) throw invalid("rendering exceeded the step limit");
      if (node.kind === "text") {
        inner.budget.steps -= Math.floor(node.text.length / CHARACTERS_PER_STEP);
        return node.text;
      }
      const value = evaluate(node.expression, inner);
      if (node.kind === "print") {
        const text = formatValue(value);
        inner.budget.steps -= Math.floor(text.length / CHARACTERS_PER_STEP);
        return text;
      }
      if (node.kind !== "set") return renderBlock(node, value, inner);
      inner = withVariables(inner, [[node.name, value]]);
      return "";
    })
    .join("");
}

function renderBlock(block: Block, value: unknown, scope: Rendering): string {
  const { kind, names, body, otherwise } = block;
  if (kind === "range") {
    const items = itemsOf(value);
    if (items.length === 0) return render(otherwise, scope);
    return items
      .map(([key, item]) => {
        const values = names.length === 2 ? [key, item] : [item];
        const inner = withVariables(
          scope,
          names.map((name, index) => [name, values[index]]),
        );
        return render(body, { ...inner, dot: item });
      })
      .join("");
  }
  const inner = withVariables(
    scope,
    names.map((name) => [name, value]),
  );
  if (!isTrue(value)) return render(otherwise, inner);
  return render(body, kind === "with" ? { ...inner, dot: value } : inner);
}

function withVariables(scope: Rendering, added: readonly (readonly [string, unknown])[]): Rendering {
  return added.length === 0 ? scope : { ...scope, variables: new Map([...scope.variables, ...added]) };
}

/** Returns list items by index, and object entries sorted by key. */
function itemsOf(value: unknown): readonly (readonly [key: unknown, item: unknown])[] {
  if (Array.isArray(value)) return value.map((item: unknown, index) => [index, item]);
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
}

function invalid(reason: string): SwarmError {
  return new SwarmError("InvalidArgument", `template parsing error: ${reason}`);
}
