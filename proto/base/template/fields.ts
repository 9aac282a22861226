// Finds the fields that a template reads in its input, so that a typo is rejected before the template is used.

import { FUNCTIONS } from "./functions.ts";
import type { Expression, Node } from "./syntax.ts";

interface Path {
  readonly fields: readonly string[];
  /** The rest of the path, from its first `index` with constant keys. Unlike a field, a key need not exist. */
  readonly keys: readonly string[];
}

const ROOT: Path = { fields: [], keys: [] };

export function referencedFields(nodes: readonly Node[]): readonly Path[] {
  return inNodes(nodes, ROOT);
}

/** `dot` is the path of the current value, or undefined if it is known only during rendering. */
function inNodes(nodes: readonly Node[], dot: Path | undefined): readonly Path[] {
  return nodes.flatMap((node) => {
    if (node.kind === "template") return inExpression(node.input, dot);
    if (!("pipeline" in node)) return [];
    const { expression } = node.pipeline;
    const own = inExpression(expression, dot);
    if (node.kind === "action") return own;
    const inner = { if: dot, with: pathOf(expression, dot), range: undefined }[node.kind];
    return [...own, ...inNodes(node.body, inner), ...inNodes(node.otherwise, dot)];
  });
}

function inExpression(expression: Expression, dot: Path | undefined): readonly Path[] {
  const path = pathOf(expression, dot);
  if (path !== undefined && expression.kind === "call") return [path];
  const own = path !== undefined ? [path] : expression.kind === "field" ? inExpression(expression.of, dot) : [];
  return "args" in expression ? [...own, ...expression.args.flatMap((arg) => inExpression(arg, dot))] : own;
}

function pathOf(expression: Expression, dot: Path | undefined): Path | undefined {
  if (expression.kind === "dot") return dot;
  if (expression.kind === "variable") return expression.name === "$" ? ROOT : undefined;
  if (expression.kind === "call" && expression.fn === FUNCTIONS["index"]) return indexedPath(expression.args, dot);
  if (expression.kind !== "field") return undefined;
  const start = pathOf(expression.of, dot);
  if (start === undefined) return undefined;
  const part = start.keys.length > 0 ? "keys" : "fields";
  return { ...start, [part]: [...start[part], ...expression.path] };
}

function indexedPath([value, ...args]: readonly Expression[], dot: Path | undefined): Path | undefined {
  const keys = args.flatMap((arg) => (arg.kind === "literal" && typeof arg.value === "string" ? [arg.value] : []));
  if (value === undefined || keys.length === 0 || keys.length < args.length) return undefined;
  const start = pathOf(value, dot);
  return start === undefined ? undefined : { ...start, keys: [...start.keys, ...keys] };
}
