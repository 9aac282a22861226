// Templated secrets and configs: service templates plus Docker's `secret`, `config` and `env` functions. Managers
// validate them and nodes render them. Template engine errors may quote their input, so they are passed on only if it
// is not secret.

import { errorText, invalid } from "../../base/errors.ts";
import { type Template, compileFileTemplateText } from "../../base/template.ts";
import { FILE_BYTES_MAX, type FileKindName } from "./files.ts";
import { type TemplateContext, checkTemplateFields } from "../task/template.ts";

export interface FileTemplate {
  readonly noun: FileKindName;
  readonly name: string;
  readonly data: Uint8Array;
}

export interface TemplateSources {
  readonly context: TemplateContext;
  /** Each is KEY=VALUE. */
  readonly env: readonly string[];
  /** Returns the unrendered content of one of the task's secrets or configs. */
  readonly byTarget: (noun: FileKindName, target: string) => Uint8Array | undefined;
}

const ACTIONS_MAX = 5_000;
const STEPS_MAX = 30_000;
const RENDERED_BYTES_MAX = 4 * FILE_BYTES_MAX.config;

/** An error whose message contains no secret data. */
class SafeError extends Error {}

/** Throws InvalidArgument. */
export function checkFileTemplate(file: FileTemplate): void {
  try {
    checkTemplateFields(compiled(file, () => ""));
  } catch (error) {
    const isSafe = error instanceof SafeError || file.noun === "config";
    const why = isSafe
      ? errorText(error)
      : "details are hidden because they would quote the secret; to see them, create it as a config with the secret values removed";
    throw invalid(`${file.noun} ${file.name} is not a valid template: ${why}`);
  }
}

/** Throws InvalidArgument. */
export function renderFileTemplate(file: FileTemplate, { byTarget, env, context }: TemplateSources): Uint8Array {
  const read = (from: FileKindName | "env", key: string): string => {
    if (from === "env") return env.findLast((entry) => entry.startsWith(`${key}=`))?.slice(key.length + 1) ?? "";
    const data = byTarget(from, key);
    if (data !== undefined) return textOf(data, `${from} ${key}`);
    const isLiteral = file.noun === "config" && Buffer.from(file.data).includes(JSON.stringify(key));
    throw new SafeError(`${from} target ${isLiteral ? `${key} ` : ""}not found: add it to the service with --${from}`);
  };
  try {
    const filled = Buffer.from(compiled(file, read)(context, STEPS_MAX));
    if (filled.length > RENDERED_BYTES_MAX)
      throw new SafeError(`the result is larger than ${RENDERED_BYTES_MAX} bytes`);
    return filled;
  } catch (error) {
    const why =
      error instanceof SafeError
        ? error.message
        : "a function got an invalid argument, or rendering exceeded the step limit";
    throw invalid(`failed to expand templated ${file.noun} ${file.name}: ${why}`);
  }
}

function compiled({ data }: FileTemplate, read: (from: FileKindName | "env", key: string) => string): Template {
  const text = textOf(data, "it");
  if (text.split("{{", ACTIONS_MAX + 2).length > ACTIONS_MAX + 1)
    throw new SafeError(`it has more than ${ACTIONS_MAX} actions`);
  if (text.lastIndexOf("{{") > text.lastIndexOf("}}")) throw new SafeError("unclosed action: missing }}");
  return compileFileTemplateText(text, {
    secret: ([key]) => read("secret", String(key)),
    config: ([key]) => read("config", String(key)),
    env: ([key]) => read("env", String(key)),
  });
}

function textOf(data: Uint8Array, what: string): string {
  const text = Buffer.from(data).toString();
  if (!text.includes("\0") && Buffer.from(text).equals(data)) return text;
  throw new SafeError(`${what} is not UTF-8 text: save it as UTF-8`);
}
