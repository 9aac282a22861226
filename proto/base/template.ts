// Go templates (text/template) over JSON values, for --format, service specs and templated files. Rendering has a step
// limit, because templates are untrusted input.

import { referencedFields } from "./template/fields.ts";
import { FUNCTIONS, type Functions } from "./template/functions.ts";
import { parseTemplate } from "./template/parse.ts";
import { renderParsed } from "./template/render.ts";

export interface Template {
  /** Throws InvalidArgument if rendering fails or takes more than `steps` (default: one million). */
  (value: unknown, steps?: number): string;
  /**
   * The paths that it reads in its input, such as ["Service", "Name"]. Fields of range items, variables and function
   * results are not listed.
   */
  readonly fields: readonly (readonly string[])[];
  /** The same, continued through `index` with constant keys: `index .Task "ID"` reads ["Task", "ID"]. */
  readonly indexedFields: readonly (readonly string[])[];
}

const STEPS_MAX = 1_000_000;

/** Compiles the value of --format, expanding \t and \n. Throws InvalidArgument for bad syntax. */
export function compileTemplate(text: string): Template {
  return compileFileTemplateText(text.replace(/\\t/g, "\t").replace(/\\n/g, "\n"), {});
}

/** Compiles text in which backslashes are literal. `more` adds functions. */
export function compileFileTemplateText(text: string, more: Functions): Template {
  const parsed = parseTemplate(text, { ...FUNCTIONS, ...more });
  const template = (value: unknown, steps = STEPS_MAX): string => renderParsed(parsed, value, steps);
  const paths = referencedFields(parsed.nodes);
  return Object.assign(template, {
    fields: paths.map(({ fields }) => fields),
    indexedFields: paths.map(({ fields, keys }) => [...fields, ...keys]),
  });
}
