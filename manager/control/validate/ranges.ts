// Checks every integer and duration of a service spec against its range in the field table (proto/fields).

import { SECTIONS, type Sections } from "../../../proto/fields/sections.ts";
import { typedRows } from "../../../proto/fields/table.ts";
import { rangeOf } from "../../../proto/fields/values.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { toSnakeCase } from "../../../proto/model/service/spec-diff.ts";
import { checkNumber } from "./fields.ts";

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
  for (const [name, prefix] of Object.entries(prefixes)) {
    const { empty, get, rows } = SECTIONS[name as keyof Sections];
    const message = get(spec) ?? empty;
    for (const [key, row] of typedRows(rows)) {
      const value: unknown = Reflect.get(message, key);
      const isChecked = (row.type === "integer" || row.type === "duration") && value !== Reflect.get(empty, key);
      if (isChecked) checkNumber({ path: prefix + toSnakeCase(key), value: Number(value) }, rangeOf(row));
    }
  }
}
