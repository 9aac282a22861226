// Templates in a service's environment, hostname and mounts, with Docker's field names. Managers validate them and
// nodes render them.

import { BoundedMap } from "../../base/bounded-map.ts";
import { cached } from "../../base/cached.ts";
import { invalid, unlessInvalid } from "../../base/errors.ts";
import { type Template, compileFileTemplateText } from "../../base/template.ts";

/** The data available to a template. */
export interface TemplateContext {
  readonly Service: {
    readonly ID: string;
    readonly Name: string;
    readonly Labels: Readonly<Record<string, string>>;
  };
  readonly Node: {
    readonly ID: string;
    readonly Hostname: string;
    readonly Platform: { readonly OS: string; readonly Architecture: string };
  };
  readonly Task: {
    readonly ID: string;
    /** "web.1.<id>" */
    readonly Name: string;
    /** The slot number, or the node ID in global modes. */
    readonly Slot: string;
  };
}

const STEPS_MAX = 10_000;
const TEXT_BYTES_MAX = 65_536;
const FIELDS: readonly string[] = [
  "Service.ID",
  "Service.Name",
  "Service.Labels",
  "Node.ID",
  "Node.Hostname",
  "Node.Platform.OS",
  "Node.Platform.Architecture",
  "Task.ID",
  "Task.Name",
  "Task.Slot",
];
/** Any label may follow this prefix. */
const LABELS = "Service.Labels.";

export function isTemplate(text: string): boolean {
  return text.includes("{{");
}

/** Returns a template that renders as the text itself. */
export function escapeTemplate(text: string): string {
  return text.replaceAll("{{", '{{"{{"}}');
}

/** Throws InvalidArgument for bad syntax or an unknown field. */
export function checkTemplate(text: string): void {
  if (isTemplate(text)) checkTemplateFields(compile(text));
}

export function checkTemplateFields({ fields }: Template): void {
  for (const path of fields) {
    const name = path.join(".");
    if (name.startsWith(LABELS) || FIELDS.some((field) => isWithin(field, name))) continue;
    throw invalid(
      `template parsing error: unknown field .${name}; valid fields are ${FIELDS.map((field) => `.${field}`).join(", ")}`,
    );
  }
}

/** Lists the fields that the text reads, such as "Task.Slot". An invalid template reads none. */
export function templateFieldsOf(text: string): readonly string[] {
  if (!isTemplate(text)) return [];
  return unlessInvalid(() => compile(text).indexedFields.map((path) => path.join("."))) ?? [];
}

/** Whether `field` is `parent` or below it. The empty name stands for the entire context. */
export function isWithin(field: string, parent: string): boolean {
  return parent === "" || field === parent || field.startsWith(`${parent}.`);
}

/** The scheduler reads the same few templates for every task. */
const COMPILED_MAX = 256;
const compiled = new BoundedMap<string, Template>(COMPILED_MAX);
const COMPILED_LENGTH_MAX = 4_096;

function compile(text: string): Template {
  if (text.length > COMPILED_LENGTH_MAX) return compileFileTemplateText(text, {});
  return cached(compiled, text, () => compileFileTemplateText(text, {}));
}

/** Throws InvalidArgument if rendering fails or the result is too long. */
export function renderTemplate(text: string, info: TemplateContext): string {
  if (!isTemplate(text)) return text;
  const filled = compile(text)(info, STEPS_MAX);
  if (Buffer.byteLength(filled) > TEXT_BYTES_MAX)
    throw invalid(`a template expands to more than ${TEXT_BYTES_MAX} bytes`);
  return filled;
}
