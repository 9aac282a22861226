// The content of ServiceSpec.docker_form: the edits that turn the JSON of a stored spec into the JSON that a Docker
// client sent. Each edit applies only while the value that it replaces is unchanged, so other front ends can change a
// spec without knowing about its form. Pure.

import { equalValues } from "../../../../proto/base/equal.ts";
import { tryParseJson } from "../../../../proto/base/json.ts";
import type { JsonObject, Json } from "../value.ts";
import { isObject, valueAt, withValueAt } from "./json-paths.ts";

/** `replaces` is the fingerprint of the stored value. Without `value`, the edit removes the key. */
type Edit = readonly [path: readonly string[], replaces: number, value?: Json];

export interface DockerForm {
  readonly edits: readonly Edit[];
  /** The client sent its networks next to the task template, as old clients do. */
  readonly hasOuterNetworks: boolean;
}

interface Versions {
  readonly stored: Json | undefined;
  /** The stored value without tsswarm's extensions. */
  readonly plain: Json | undefined;
  readonly sent: Json | undefined;
}

export function editsBetween({ plain, sent, stored }: Versions, path: readonly string[] = []): Edit[] {
  if (isObject(plain) && isObject(sent))
    return Object.keys({ ...plain, ...sent }).flatMap((key) =>
      editsBetween({ stored: valueAt(stored, [key]), plain: valueAt(plain, [key]), sent: valueAt(sent, [key]) }, [
        ...path,
        key,
      ]),
    );
  const hidesExtension = !equalValues(plain, stored);
  // Larger numbers have lost digits, so a client that increments one would change nothing.
  const isInexact = typeof sent === "number" && Math.abs(sent) > Number.MAX_SAFE_INTEGER;
  if (equalValues(plain, sent) || hidesExtension || isInexact) return [];
  return [sent === undefined ? [path, fingerprint(stored)] : [path, fingerprint(stored), sent]];
}

export function withEdits(stored: JsonObject, edits: readonly Edit[]): JsonObject {
  return currentEdits(stored, edits).reduce((json, [path, , value]) => withValueAt(json, path, value), stored);
}

/** The edits that still apply. */
export function currentEdits(stored: JsonObject, edits: readonly Edit[]): readonly Edit[] {
  return edits.filter(([path, replaces]) => fingerprint(valueAt(stored, path)) === replaces);
}

/** FNV-1a of the value, whatever the order of its keys. */
function fingerprint(json: Json | undefined): number {
  if (json === undefined) return 0;
  const sorted = (_key: string, value: unknown): unknown =>
    isObject(value) ? Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)) : value;
  const bytes = Buffer.from(JSON.stringify(json, sorted));
  return bytes.reduce((hash, byte) => Math.imul(hash ^ byte, 0x01000193) >>> 0, 0x811c9dc5);
}

/** Undefined if the form changes nothing. */
export function encodeForm(form: DockerForm): string | undefined {
  return form.edits.length === 0 && !form.hasOuterNetworks ? undefined : JSON.stringify(form);
}

/** The managers do not interpret a form, so parts that are malformed are ignored. */
export function decodeForm(text = "{}"): DockerForm {
  // The spec is complete without its form.
  const form = (tryParseJson(text) ?? {}) as Json;
  const edits: unknown = valueAt(form, ["edits"]);
  return {
    edits: Array.isArray(edits) ? edits.filter(isEdit) : [],
    hasOuterNetworks: valueAt(form, ["hasOuterNetworks"]) === true,
  };
}

function isEdit(edit: unknown): edit is Edit {
  const path: unknown = Array.isArray(edit) ? edit[0] : undefined;
  return Array.isArray(path) && path.every((key) => typeof key === "string");
}
