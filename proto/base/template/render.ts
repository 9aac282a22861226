// Renders a parsed Go template. Every node, expression and character is charged to a budget, which limits both time
// and memory.

import {
  type Block,
  DEPTH_MAX,
  type Expression,
  type Node,
  type ParsedTemplate,
  type Pipeline,
  invalid,
} from "./syntax.ts";
import { field, formatValue, isTrue, itemsOf } from "./values.ts";

/** A node or an iteration is one step. */
const STEPS_PER_EXPRESSION = 0.1;
const STEPS_PER_CHARACTER = 0.001;

interface Rendering {
  readonly defined: ParsedTemplate["defined"];
  readonly output: string[];
  steps: number;
}

interface Scope {
  readonly rendering: Rendering;
  readonly dot: unknown;
  readonly variables: Map<string, unknown>;
  /** The enclosing block of the same template. */
  readonly outer: Scope | undefined;
  readonly depth: number;
}

/** The action that interrupted a list of nodes. */
type Jump = "break" | "continue" | undefined;

/** Throws InvalidArgument. */
export function renderParsed({ defined, nodes }: ParsedTemplate, input: unknown, steps: number): string {
  const rendering: Rendering = { defined, output: [], steps };
  render(nodes, { rendering, dot: input, variables: new Map([["$", input]]), outer: undefined, depth: 0 });
  return rendering.output.join("");
}

function charge({ rendering }: Scope, steps: number): void {
  rendering.steps -= steps;
  if (rendering.steps < 0) throw invalid("rendering exceeded the step limit");
}

function render(nodes: readonly Node[], scope: Scope): Jump {
  for (const node of nodes) {
    charge(scope, 1);
    const jump = renderNode(node, scope);
    if (jump !== undefined) return jump;
  }
  return undefined;
}

function renderNode(node: Node, scope: Scope): Jump {
  switch (node.kind) {
    case "break":
    case "continue":
      return node.kind;
    case "text":
      write(node.text, scope);
      return undefined;
    case "action": {
      const value = evaluate(node.pipeline.expression, scope);
      if (node.pipeline.names.length === 0) write(formatValue(value), scope);
      else assign(node.pipeline, [value], scope);
      return undefined;
    }
    case "template": {
      const nodes = scope.rendering.defined.get(node.name);
      if (nodes === undefined) throw invalid(`template "${node.name}" is not defined`);
      if (scope.depth > DEPTH_MAX) throw invalid("template calls are nested too deeply");
      const dot = evaluate(node.input, scope);
      return render(nodes, { ...inside(scope, dot), variables: new Map([["$", dot]]), outer: undefined });
    }
    case "range":
      return renderRange(node, scope);
    case "if":
    case "with": {
      const value = evaluate(node.pipeline.expression, scope);
      const inner = inside(scope, node.kind === "with" && isTrue(value) ? value : scope.dot);
      assign(node.pipeline, [value], inner);
      return render(isTrue(value) ? node.body : node.otherwise, inner);
    }
  }
}

function renderRange({ body, otherwise, pipeline }: Block, scope: Scope): Jump {
  let isEmpty = true;
  for (const [key, item] of itemsOf(evaluate(pipeline.expression, scope))) {
    isEmpty = false;
    charge(scope, 1);
    const inner = inside(scope, item);
    assign(pipeline, pipeline.names.length === 2 ? [key, item] : [item], inner);
    if (render(body, inner) === "break") break;
  }
  return isEmpty ? render(otherwise, inside(scope, scope.dot)) : undefined;
}

function inside(outer: Scope, dot: unknown): Scope {
  return { rendering: outer.rendering, dot, variables: new Map(), outer, depth: outer.depth + 1 };
}

function write(text: string, scope: Scope): void {
  charge(scope, text.length * STEPS_PER_CHARACTER);
  scope.rendering.output.push(text);
}

function assign({ isDeclaration, names }: Pipeline, values: readonly unknown[], scope: Scope): void {
  names.forEach((name, at) => (isDeclaration ? scope : declarer(name, scope)).variables.set(name, values[at]));
}

function declarer(name: string, scope: Scope): Scope {
  return scope.variables.has(name) || scope.outer === undefined ? scope : declarer(name, scope.outer);
}

/** Charges for the size of the value too, because a function may read all of it. */
function evaluate(expression: Expression, scope: Scope): unknown {
  const value = valueOf(expression, scope);
  const size = typeof value === "string" || Array.isArray(value) ? value.length : 0;
  charge(scope, STEPS_PER_EXPRESSION + size * STEPS_PER_CHARACTER);
  return value;
}

function valueOf(expression: Expression, scope: Scope): unknown {
  switch (expression.kind) {
    case "literal":
      return expression.value;
    case "dot":
      return scope.dot;
    case "variable":
      return declarer(expression.name, scope).variables.get(expression.name);
    case "field": {
      const value = expression.path.reduce(field, evaluate(expression.of, scope));
      if (expression.args.length === 0) return value;
      if (typeof value !== "function") throw invalid(`.${expression.path.join(".")} takes no arguments`);
      const args = expression.args.map((arg) => formatValue(evaluate(arg, scope)));
      return Reflect.apply(value, undefined, args);
    }
    case "call":
      return expression.fn(expression.args.map((arg) => evaluate(arg, scope)));
    case "and":
    case "or": {
      let value: unknown;
      for (const arg of expression.args) {
        value = evaluate(arg, scope);
        if (isTrue(value) === (expression.kind === "or")) break;
      }
      return value;
    }
  }
}
