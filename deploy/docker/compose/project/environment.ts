// Resolves the environment of services (from env files, `environment` and the shell) and of a project (from .env
// files). text/env-file.ts parses the files.

import { checkServiceEntries } from "../../../../proto/base/size-limits.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { errorAt, mapNamed, own, locationOf, withErrorContext } from "../location.ts";
import {
  CHARACTERS_PER_VALUE,
  type ReadContext,
  type Variables,
  attempt,
  notGiven,
  usedVariable,
  variableAt,
} from "../read-context.ts";
import { dotEnvEntries, noteComposeSyntax, rawEntries } from "../text/env-file.ts";
import type { EnvFile, Model, Service } from "../types.ts";
import { mustBeGiven, noteInput } from "../usage.ts";

/**
 * The variables for interpolation. Variables that are already set override the files, and later files override earlier
 * ones.
 */
export function withEnvFiles(files: readonly EnvFile[], reading: ReadContext): Variables {
  return { ...entriesOf(files, { ...reading, dialect: "compose" }), ...reading.env };
}

export function resolveEnvironments(model: Model, reading: ReadContext): Model {
  return { ...model, services: mapNamed(model.services, (service, key) => resolveEnvironment(key, service, reading)) };
}

function resolveEnvironment(key: string, service: Service, reading: ReadContext): Service {
  const isStack = reading.dialect === "stack";
  const { env_file: envFiles = [], label_file: labelFiles = [] } = service;
  if (envFiles.length + labelFiles.length > 0) noteInput(reading, "env_file", key);
  const env = isStack
    ? reading.env
    : { ...mapNamed(service.environment, (value) => value ?? undefined), ...reading.env };
  const inline = service.environment ?? {};
  const written = envFiles.length === 0 ? inline : { ...entriesOf(envFiles, { ...reading, env }, inline), ...inline };
  const environment = mapNamed(written, (value, name) => {
    if (value === null && mustBeGiven(reading, name) && own(reading.env, name) === undefined)
      throw errorAt(locationOf(written, name), `environment: ${notGiven(name)}`);
    if (value === null) return variableAt(locationOf(written, name), name, reading) ?? value;
    return isStack && value === "" ? (usedVariable(locationOf(written, name), name, reading) ?? value) : value;
  });
  if (isStack) return { ...service, environment };
  const labels = { ...entriesOf(labelFiles, reading, service.labels ?? {}), ...service.labels };
  return { ...service, environment, labels, env_file: undefined, label_file: undefined };
}

/** `inline` is given for the files of a service, and has the entries that override theirs. */
function entriesOf(files: readonly EnvFile[], reading: ReadContext, inline?: object): Readonly<Record<string, string>> {
  let all: Readonly<Record<string, string>> = {};
  for (const file of files) {
    const isDotEnv = reading.isDotEnv(file.absolute);
    const replaced = isDotEnv ? reading.dotEnv : undefined;
    const entries = replaced === undefined ? readEntries(file, reading, all) : new Map(Object.entries(replaced));
    if (isDotEnv && inline !== undefined)
      reading.used.dotEnv = { ...reading.used.dotEnv, ...Object.fromEntries(entries) };
    if (inline !== undefined && reading.isDeploy) {
      const used = [...entries].filter(([key]) => !Object.hasOwn(inline, key)).map((entry) => entry.join("="));
      checkServiceEntries(used, file.path ?? file.absolute);
    }
    // Each file copies the entries of the earlier ones.
    reading.spend(locationOf(file), Object.keys(all).length);
    all = { ...all, ...Object.fromEntries(entries) };
  }
  return all;
}

function readEntries(file: EnvFile, reading: ReadContext, earlier: Variables): ReadonlyMap<string, string> {
  const text = attempt(reading, () => textOf(file, reading)) ?? "";
  if (!reading.isDotEnv(file.absolute)) reading.used.texts.set(file.absolute, text);
  const lines = text.match(/^[ \t]*[^\s#]/gm)?.length ?? 0;
  reading.spend(locationOf(file), lines + text.length / CHARACTERS_PER_VALUE);
  const source = { file: file.path ?? file.absolute, text };
  if (reading.dialect !== "stack" && file.format !== "raw")
    return dotEnvEntries(source, { ...reading, env: { ...earlier, ...reading.env } });
  const entries = rawEntries(source, reading);
  if (file.format !== "raw") noteComposeSyntax(source, reading);
  return entries;
}

function textOf(file: EnvFile, { files }: ReadContext): string {
  try {
    return withErrorContext(locationOf(file), "env file", () => files.text(file.absolute));
  } catch (error) {
    if (file.required === false && isSwarmError(error, "NotFound")) return "";
    throw error;
  }
}
