// Validates a health check.

import type { HealthConfig } from "../../../proto/gen/specs.ts";
import { checkArguments } from "./arguments.ts";
import { type Field, invalidField } from "./fields.ts";

export function checkHealth({ path, value }: Field<HealthConfig>): void {
  checkTest({ path: `${path}.test`, value: value.test });
}

function checkTest(field: Field<readonly string[]>): void {
  const [kind, ...words] = field.value;
  if (kind === undefined) return;
  checkArguments(field);
  const ok = kind === "NONE" ? words.length === 0 : ["CMD", "CMD-SHELL"].includes(kind) && (words[0] ?? "") !== "";
  if (!ok) throw invalidField(field, 'it must be ["NONE"], ["CMD", PROGRAM, ARG...] or ["CMD-SHELL", COMMAND]');
}
