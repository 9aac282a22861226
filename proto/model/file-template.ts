// Secrets and configs that are templates: those of services, with Docker's three functions `secret`, `config` and `env`. Managers check
// them, the node fills them in. What the template engine says may quote what it read, so it is passed on only where that is no secret.

import { SwarmError, errorText } from "../base/errors.ts";
import { type Template, compileText } from "../base/template.ts";
import { FILE_BYTES_MAX, type FileNoun } from "./files.ts";
import { type TemplateFacts, checkFields } from "./task-template.ts";

export interface FileTemplate {
  readonly noun: FileNoun;
  readonly name: string;
  readonly data: Uint8Array;
}

export interface TemplateSources {
  readonly facts: TemplateFacts;
  /** KEY=VALUE each. */
  readonly env: readonly string[];
  /** Of the task's files, as it is stored. */
  readonly byTarget: (noun: FileNoun, target: string) => Uint8Array | undefined;
}

const ACTIONS_MAX = 5_000;
const STEPS_MAX = 30_000;
const FILLED_BYTES_MAX = 4 * FILE_BYTES_MAX.config;

/** Its message holds nothing of a secret. */
class Fault extends Error {}

/** Throws InvalidArgument. */
export function checkFileTemplate(file: FileTemplate): void {
  try {
    checkFields(compiled(file, () => ""));
  } catch (error) {
    const isTold = error instanceof Fault || file.noun === "config";
    const why = isTold ? errorText(error) : "the reason would quote it; try it as a config, without what is secret";
    throw new SwarmError("InvalidArgument", `${file.noun} ${file.name} is not a valid template: ${why}`);
  }
}

/** Throws InvalidArgument. */
export function fillInFile(file: FileTemplate, { byTarget, env, facts }: TemplateSources): Uint8Array {
  const read = (from: FileNoun | "env", key: string): string => {
    if (from === "env") return env.findLast((entry) => entry.startsWith(`${key}=`))?.slice(key.length + 1) ?? "";
    const data = byTarget(from, key);
    if (data !== undefined) return textOf(data, `${from} ${key}`);
    const isWritten = file.noun === "config" && Buffer.from(file.data).includes(JSON.stringify(key));
    throw new Fault(`${from} target ${isWritten ? `${key} ` : ""}not found: give it to the service with --${from}`);
  };
  try {
    const filled = Buffer.from(compiled(file, read)(facts, STEPS_MAX));
    if (filled.length > FILLED_BYTES_MAX) throw new Fault(`it becomes longer than ${FILLED_BYTES_MAX} bytes`);
    return filled;
  } catch (error) {
    const why =
      error instanceof Fault ? error.message : "a function gets a value that it cannot take, or it takes too long";
    throw new SwarmError("InvalidArgument", `failed to expand templated ${file.noun} ${file.name}: ${why}`);
  }
}

function compiled({ data }: FileTemplate, read: (from: FileNoun | "env", key: string) => string): Template {
  const text = textOf(data, "it");
  if (text.split("{{", ACTIONS_MAX + 2).length > ACTIONS_MAX + 1)
    throw new Fault(`it has more than ${ACTIONS_MAX} actions`);
  if (text.lastIndexOf("{{") > text.lastIndexOf("}}")) throw new Fault("an action {{ is not closed with }}");
  return compileText(text, {
    secret: ([key]) => read("secret", String(key)),
    config: ([key]) => read("config", String(key)),
    env: ([key]) => read("env", String(key)),
  });
}

function textOf(data: Uint8Array, what: string): string {
  const text = Buffer.from(data).toString();
  if (!text.includes("\0") && Buffer.from(text).equals(data)) return text;
  throw new Fault(`${what} is not UTF-8 text: save it as UTF-8`);
}
