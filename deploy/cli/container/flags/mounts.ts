// Converts -v, --mount and --tmpfs for Docker's API. Relative host paths are resolved here, against the CLI's
// working directory.

import { resolve } from "node:path";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import type { Json } from "../../../docker/json/value.ts";
import { mountJson } from "../../../docker/json/mount.ts";
import { parseMount } from "../../service/flags/parse-mount.ts";

/** A bare path is an anonymous volume. The daemon parses all other forms. */
export function volumes(texts: readonly string[]): { readonly anonymous: object; readonly binds: readonly string[] } {
  return {
    anonymous: Object.fromEntries(texts.filter((text) => !text.includes(":")).map((path) => [path, {}])),
    binds: texts.filter((text) => text.includes(":")).map((text) => text.replace(/^[^:]*/, absolute)),
  };
}

export function mount(text: string): Json {
  const read = parseMount(text);
  return mountJson(read.type === Mount_Type.BIND ? { ...read, source: absolute(read.source) } : read);
}

/** Each value is PATH[:OPTIONS]. */
export function tmpfs(texts: readonly string[]): object {
  return Object.fromEntries(texts.map((text) => text.split(":")).map(([path = "", ...rest]) => [path, rest.join(":")]));
}

function absolute(source: string): string {
  return source.startsWith(".") ? resolve(source) : source;
}
