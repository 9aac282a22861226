// The syntax tree of a Go template, and the error for an invalid one.

import { SwarmError } from "../errors.ts";

export type TemplateFunction = (args: readonly unknown[]) => unknown;

export type Expression =
  | { readonly kind: "literal"; readonly value: string | number | boolean | null }
  | { readonly kind: "dot" }
  /** "$" is the template's input. */
  | { readonly kind: "variable"; readonly name: string }
  /** "(index .Ports 0).HostPort". With arguments, the last field is a function: '.Label "name"'. */
  | {
      readonly kind: "field";
      readonly of: Expression;
      readonly path: readonly string[];
      readonly args: readonly Expression[];
    }
  | { readonly kind: "call"; readonly fn: TemplateFunction; readonly args: readonly Expression[] }
  /** Unlike a call, evaluates its arguments only until the result is known. */
  | { readonly kind: "and" | "or"; readonly args: readonly Expression[] };

/** An expression and the variables that receive its value: "$key, $value := .Labels", "$count = 1". */
export interface Pipeline {
  readonly names: readonly string[];
  readonly isDeclaration: boolean;
  readonly expression: Expression;
}

export type Node =
  | { readonly kind: "text"; readonly text: string }
  /** Prints its value, unless it sets a variable. */
  | { readonly kind: "action"; readonly pipeline: Pipeline }
  | { readonly kind: "template"; readonly name: string; readonly input: Expression }
  | { readonly kind: "break" | "continue" }
  | Block;

export interface Block {
  readonly kind: "if" | "with" | "range";
  readonly pipeline: Pipeline;
  readonly body: readonly Node[];
  readonly otherwise: readonly Node[];
}

export interface ParsedTemplate {
  readonly nodes: readonly Node[];
  /** The templates of {{define}} and {{block}}, by name. */
  readonly defined: ReadonlyMap<string, readonly Node[]>;
}

/** The maximum nesting of blocks, of expressions and of template calls. */
export const DEPTH_MAX = 64;

export function invalid(reason: string): SwarmError {
  return new SwarmError("InvalidArgument", `template parsing error: ${reason}`);
}
