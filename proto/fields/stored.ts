// Converts between the values that Docker's JSON and stack files hold and those that a spec stores.

import { DEFAULTS } from "../model/defaults.ts";
import type { TypedRow } from "./table.ts";

/** Stores a default as unset, so that a client that spells it out restarts no task. */
export function storedValue(row: TypedRow, value: unknown): unknown {
  const isDefault = row.default !== undefined && value === DEFAULTS[row.default];
  return isDefault || (row.zeroIsUnset === true && value === 0) ? undefined : value;
}

/** The field's value, or its default. Undefined if it is unset and has no default. */
export function effectiveValue<Message extends object>(
  { empty }: { readonly empty: Message },
  message: Message,
  { key, row }: { readonly key: string; readonly row: TypedRow },
): unknown {
  return setValue(empty, message, key) ?? (row.default === undefined ? undefined : DEFAULTS[row.default]);
}

/** Undefined if the field is unset. An optional field that holds 0 is set. */
export function setValue(empty: object, message: object, key: string): unknown {
  const value: unknown = Reflect.get(message, key);
  const isEmpty = typeof value === "object" && value !== null && Object.keys(value).length === 0;
  return isEmpty || value === Reflect.get(empty, key) ? undefined : value;
}

/** Returns `base` with the entries that have a value applied to it. */
export function withValues<Message>(base: Message, values: readonly (readonly [string, unknown])[]): Message {
  return { ...base, ...Object.fromEntries(values.filter(([, value]) => value !== undefined)) };
}
