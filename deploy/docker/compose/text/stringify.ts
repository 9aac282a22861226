// Writes maps, arrays and scalars as block YAML, with the same result as the yaml package's `stringify`. That builds a
// node for every value first, which takes several times the time and memory, so only scalars are left to it.

import { Scalar, type ScalarTag, type ToStringOptions, stringify } from "yaml";
import { type StringifyContext, stringifyNumber, stringifyString } from "yaml/util";

const IMPLICIT_KEY_LENGTH_MAX = 1_024;
/** Needs no quotes in any YAML version, which saves testing it against each type. */
const WORD = /^(?!(?:y|n|yes|no|on|off|true|false|null|e-?\d+)$)[a-z][\w./-]*$/i;

export const OPTIONS: ToStringOptions & { readonly compat: string } = {
  compat: "yaml-1.1",
  lineWidth: 0,
  blockQuote: "literal",
  doubleQuotedAsJSON: true,
};

/** A string or key may be a `Scalar` with a style. */
export function blockYaml(root: unknown): string {
  // The package passes its context only to a tag.
  const tag: ScalarTag = {
    tag: "!root",
    default: true,
    identify: (value) => value === tag,
    resolve: (text) => text,
    stringify: (_, context) => textOf(root, { ...context, actualString: true }),
  };
  return stringify(tag, { ...OPTIONS, customTags: (tags) => [tag, ...tags] });
}

/** The first line is not indented. */
function textOf(value: unknown, context: StringifyContext): string {
  if (typeof value === "string") return WORD.test(value) ? value : stringifyString(new Scalar(value), context);
  if (typeof value === "number") return stringifyNumber(new Scalar(value));
  if (typeof value === "boolean") return String(value);
  if (value instanceof Scalar) return stringifyString(value, context);
  if (!isBlock(value)) return value instanceof Map ? "{}" : Array.isArray(value) ? "[]" : "null";
  const inner = { ...context, indent: context.indent + context.indentStep };
  const lineBreak = `\n${context.indent}`;
  if (Array.isArray(value)) return `- ${value.map((item) => textOf(item, inner)).join(`${lineBreak}- `)}`;
  const ofKey = { ...inner, implicitKey: true };
  const lines = Array.from(value, ([name, each]) => {
    const key = textOf(name, ofKey);
    if (key.length > IMPLICIT_KEY_LENGTH_MAX) return `? ${key}${lineBreak}: ${textOf(each, inner)}`;
    // Unlike +, join returns a flat string, which is smaller.
    return [key, textOf(each, inner)].join(isBlock(each) ? `:\n${inner.indent}` : ": ");
  });
  return lines.join(lineBreak);
}

function isBlock(value: unknown): value is Map<unknown, unknown> | unknown[] {
  return value instanceof Map ? value.size > 0 : Array.isArray(value) && value.length > 0;
}
