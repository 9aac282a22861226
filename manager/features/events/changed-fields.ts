// Lists the names of the fields that changed in a stored object. Secret fields are skipped: history does not store
// them, and an event must be the same whether it is built live or a week later.

import { equalValues } from "../../../proto/base/equal.ts";
import { toSnakeCase } from "../../../proto/model/service/spec-diff.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { KINDS } from "../../persistence/store/kinds.ts";

/** Maps whose keys are user-defined. */
const MAP = /(labels|options|sysctls)$/i;
/** Fields that are not listed. `why` and `whyStopped` change only together with their message, which is listed. */
const UNLISTED = /^meta$|\bwhy(Stopped)?$/;

/**
 * Returns spec fields as in "task.container.env". With "all", also returns other fields, as in "cert_expires_at_ms".
 */
export function changedFields({ kind, object, old }: StoreEvent, which: "spec" | "all"): readonly string[] {
  const found: string[] = [];
  const compare = (pair: readonly unknown[], path: string): void => {
    if (UNLISTED.test(path) || Object.hasOwn(KINDS[kind].secrets, path) || equalValues(pair[0], pair[1])) return;
    const [before, after] = pair.map(fieldsOf);
    if (before === undefined || after === undefined || MAP.test(path)) found.push(path);
    else
      for (const name of Object.keys({ ...before, ...after }))
        if (path !== "" || which === "all" || name === "spec")
          compare([before[name], after[name]], path === "" ? name : `${path}.${name}`);
  };
  compare([old, object], "");
  return found.map((path) => toSnakeCase(path.replace(/^spec\./, ""))).sort();
}

/** The secret fields that `changedFields` skips. Only a live commit has their values to compare. */
export function changedSecrets({ kind, object, old }: StoreEvent): readonly string[] {
  const valueAt = (root: unknown, path: string): unknown =>
    path.split(".").reduce((value, name) => fieldsOf(value)?.[name], root);
  return Object.keys(old === undefined ? {} : KINDS[kind].secrets)
    .filter((path) => !equalValues(valueAt(old, path), valueAt(object, path)))
    .map((path) => toSnakeCase(path.replace(/^spec\./, "")));
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> | undefined {
  if (typeof value !== "object" || value === null || Array.isArray(value) || ArrayBuffer.isView(value))
    return undefined;
  const fields = value as Readonly<Record<string, unknown>>;
  return typeof fields["$case"] === "string" ? { [fields["$case"]]: fields["value"] } : fields;
}
