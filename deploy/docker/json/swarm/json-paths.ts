// Reads, replaces and merges parts of immutable JSON. Pure.

import type { Json, JsonObject } from "../value.ts";

export function isObject(json: unknown): json is JsonObject {
  return typeof json === "object" && json !== null && !Array.isArray(json);
}

export function valueAt(json: Json | undefined, [key, ...rest]: readonly string[]): Json | undefined {
  if (key === undefined) return json;
  return isObject(json) && Object.hasOwn(json, key) ? valueAt(json[key], rest) : undefined;
}

/** Undefined removes the key. Nothing changes if the enclosing object is absent. */
export function withValueAt(
  json: JsonObject,
  [key = "", ...rest]: readonly string[],
  value: Json | undefined,
): JsonObject {
  if (rest.length > 0) {
    const inner = valueAt(json, [key]);
    return isObject(inner) ? { ...json, [key]: withValueAt(inner, rest, value) } : json;
  }
  if (value !== undefined) return { ...json, [key]: value };
  const { [key]: _removed, ...others } = json;
  return others;
}

/** Deep-merges `more` into `json`. */
export function mergeJson(json: Json | undefined, more: Json): Json {
  if (!isObject(json) || !isObject(more)) return more;
  return {
    ...json,
    ...Object.fromEntries(Object.entries(more).map(([key, value]) => [key, mergeJson(json[key], value)])),
  };
}
