// Reads a message of a spec from a service, by its rows in the field table (proto/fields). Callers supply the custom rows.

import { isObject } from "../../../../proto/base/json.ts";
import { storedValue, withValues } from "../../../../proto/fields/stored.ts";
import {
  type CustomValues,
  type Rows,
  type Section,
  type TypedRow,
  plainFields,
} from "../../../../proto/fields/table.ts";
import { typeOf } from "../../../../proto/fields/values.ts";
import { type Named, locationOf, withErrorContext } from "../location.ts";
import { EXTENSION } from "../schema/x-tsswarm.ts";
import { durationMs } from "../text/duration.ts";
import type { Service } from "../types.ts";

/** Leaves the keys of x-tsswarm to `withExtension`. Throws InvalidArgument, naming the file and the line. */
export function messageOf<Message, R extends Rows<Message>>(
  section: Section<Message, R>,
  service: Service,
  custom: NoInfer<CustomValues<Message, R, "compose">>,
): Message {
  const values = plainFields(section.rows, "compose")
    .filter(({ name }) => !name.startsWith(`${EXTENSION}.`))
    .map(({ key, name, row }) => [key, storedValue(row, valueAt(service, name, row))] as const);
  return withValues(section.empty, [...Object.entries(custom), ...values]);
}

function valueAt(mapping: Named<unknown>, path: string, row: TypedRow): unknown {
  const [key = "", ...rest] = path.split(".");
  const value = mapping[key];
  if (rest.length > 0) return isObject(value) ? valueAt(value, rest.join("."), row) : undefined;
  // The copy drops the source locations.
  if (isObject(value)) return Object.fromEntries(Object.entries(value));
  if (typeof value !== "string") return value;
  if (value === "") return undefined;
  if (row.type === "duration") return durationMs(value);
  return withErrorContext(locationOf(mapping, key), key, () => typeOf(row).parse(value, key, row));
}
