// Reads and writes the Docker JSON of a message from its rows in the field table (proto/fields). Callers supply the custom rows.

import { NS_PER_MS } from "../../../proto/base/units.ts";
import { effectiveValue, storedValue, withValues } from "../../../proto/fields/stored.ts";
import {
  type CustomKey,
  type CustomValues,
  type PlainField,
  type Rows,
  type Section,
  type TypedRow,
  plainFields,
} from "../../../proto/fields/table.ts";
import { rangeOf, typeOf } from "../../../proto/fields/values.ts";
import type { Fields } from "./fields.ts";
import type { Json, JsonEntries } from "./value.ts";

/** Throws InvalidArgument, naming the key. */
export function readMessage<Message, R extends Rows<Message>>(
  section: Section<Message, R>,
  json: Fields,
  custom: NoInfer<CustomValues<Message, R, "docker">>,
): Message {
  const values = plainFields(section.rows, "docker")
    .filter(({ row }) => row.outputOnly !== true)
    .map(({ key, name, row }) => [key, storedValue(row, readValue(json, name, row))] as const);
  return withValues(section.empty, [...Object.entries(custom), ...values]);
}

function readValue(json: Fields, path: string, row: TypedRow): unknown {
  const [key = "", ...rest] = path.split(".");
  if (rest.length > 0) return readValue(json.object(key), rest.join("."), row);
  if (!json.has(key)) return undefined;
  const { words } = typeOf(row);
  if (words !== undefined) return json.choice<unknown>(key, { "": undefined, ...words });
  switch (row.type) {
    case "string":
      return json.string(key);
    case "boolean":
      return json.boolean(key);
    case "integer":
      return json.integer(key, rangeOf(row));
    case "bytes":
    case "cpus":
      return json.integer(key);
    case "ratio":
      return json.number(key);
    case "duration":
      return json.durationMs(key);
    case "strings":
      return json.strings(key);
    case "map":
      return json.stringMap(key);
    default:
      throw new Error(`the type ${row.type} has no JSON form: make the docker column of ${path} "custom"`);
  }
}

/** Keys are in the order of the rows. Unset fields are left out, as Docker does. */
export function messageJson<Message extends object, R extends Rows<Message>>(
  section: Section<Message, R>,
  message: Message,
  custom: NoInfer<Readonly<Record<CustomKey<R, "docker">, JsonEntries>>>,
): Readonly<Record<string, Json>> {
  const plain = new Map(plainFields(section.rows, "docker").map((field) => [field.key, field]));
  const json: Record<string, Json> = {};
  for (const key of Object.keys(section.rows)) {
    const field = plain.get(key);
    const entries = field === undefined ? (Reflect.get(custom, key) as JsonEntries | undefined) : entryOf(field);
    for (const [path, value] of Object.entries(entries ?? {})) if (value !== undefined) put(json, path, value);
  }
  return json;

  function entryOf(field: PlainField): JsonEntries {
    const { key, name, row } = field;
    const unset: unknown = row.always === true ? (Reflect.get(message, key) ?? 0) : undefined;
    const value = effectiveValue(section, message, field) ?? unset;
    if (value === undefined) return {};
    if (row.type === "duration") return { [name]: Number(value) * NS_PER_MS };
    const type = typeOf(row);
    return { [name]: type.words === undefined ? (value as Json) : type.print(value) };
  }
}

function put(json: Record<string, Json>, path: string, value: Json): void {
  const [key = "", ...rest] = path.split(".");
  if (rest.length === 0) json[key] = value;
  else put((json[key] ??= {}) as Record<string, Json>, rest.join("."), value);
}
