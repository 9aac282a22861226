// Checks every integer and duration of a service spec against its range in the field table (proto/fields).

import { SECTIONS, type Sections } from "../../../proto/fields/sections.ts";
import { typedRows } from "../../../proto/fields/table.ts";
import { rangeOf } from "../../../proto/fields/values.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { toSnakeCase } from "../../../proto/model/service/spec-diff.ts";
import { checkNumber } from "./fields.ts";

/** Selected once, because searching the table would be half the cost of validating a spec. */
const NUMBERS = (Object.keys(SECTIONS) as readonly (keyof Sections)[]).map((name) => {
  const { empty, get, rows } = SECTIONS[name];
  return {
    name,
    empty,
    get,
    numbers: typedRows(rows).filter(([, { type }]) => type === "integer" || type === "duration"),
  };
});

/** Throws InvalidArgument for the first number that is out of range. */
export function checkRanges(spec: NormalizedServiceSpec): void {
  const mode = toSnakeCase(spec.mode.$case);
  const prefixes: Readonly<Record<keyof Sections, string>> = {
    service: "",
    mode: `${mode}.`,
    schedule: `${mode}.schedule.`,
    task: "task.",
    container: "task.container.",
    health: "task.container.healthcheck.",
    limits: "task.limits.",
    reservations: "task.reservations.",
    restart: "task.restart.",
    placement: "task.placement.",
    update: "update.",
    rollback: "rollback.",
    endpoint: "endpoint.",
  };
  for (const { empty, get, name, numbers } of NUMBERS) {
    const message = get(spec);
    if (message === undefined) continue;
    for (const [key, row] of numbers) {
      const value: unknown = Reflect.get(message, key);
      if (value !== Reflect.get(empty, key))
        checkNumber({ path: prefixes[name] + toSnakeCase(key), value: Number(value) }, rangeOf(row));
    }
  }
}
