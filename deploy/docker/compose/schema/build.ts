// Reads a service's `build` into its long form.

import { mapNamed } from "../location.ts";
import { type ReadContext, absolutePath } from "../read-context.ts";
import type { Build } from "../types.ts";
import { type Field, type Reader, fields, list, named, skippedByStack } from "./field.ts";
import { fileReference, hosts, shortFor, ulimit } from "./service-forms.ts";
import { anything, flag, labels, size, text, texts, variables, word } from "./values.ts";

/** Compose makes paths absolute, because each included file has its own directory. */
export function contextPath(written: string, reading: ReadContext): string {
  return reading.dialect === "stack" || written.includes(":") ? written : absolutePath(written, reading);
}

/** Each item is "ID" or "ID=PATH". */
function ssh(field: Field): readonly string[] {
  return Object.entries(labels(field)).map(([id, path]) =>
    path === "" ? id : `${id}=${absolutePath(path, field.reading)}`,
  );
}

const KEYS = {
  context: (field: Field) => contextPath(text(field), field.reading),
  dockerfile: text,
  args: variables,
  labels,
  cache_from: texts,
  extra_hosts: hosts,
  network: text,
  target: text,
  additional_contexts: (field: Field) => mapNamed(labels(field), (written) => contextPath(written, field.reading)),
  cache_to: texts,
  dockerfile_inline: text,
  entitlements: texts,
  no_cache: flag,
  platforms: texts,
  privileged: flag,
  pull: flag,
  secrets: list(fileReference),
  shm_size: size(word),
  ssh,
  tags: texts,
  ulimits: named(ulimit),
};

export const build: Reader<Build> = shortFor("context", fields(KEYS, skippedByStack(anything)));

export const BUILD_KEYS: readonly string[] = Object.keys(KEYS);
