// Finds the fields that a template reads in its input, so that a typo is rejected before the template is used.

import type { Expression, Node } from "./syntax.ts";

type Path = readonly string[];

export function referencedFields(nodes: readonly Node[]): readonly Path[] {
  return inNodes(nodes, []);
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
  const own = path !== undefined ? [path] : expression.kind === "field" ? inExpression(expression.of, dot) : [];
  return "args" in expression ? [...own, ...expression.args.flatMap((arg) => inExpression(arg, dot))] : own;
}

function pathOf(expression: Expression, dot: Path | undefined): Path | undefined {
  if (expression.kind === "dot") return dot;
  if (expression.kind === "variable") return expression.name === "$" ? [] : undefined;
  if (expression.kind !== "field") return undefined;
  const start = pathOf(expression.of, dot);
  return start === undefined ? undefined : [...start, ...expression.path];
}
