// Validates a health check.

import type { HealthConfig } from "../../proto/gen/specs.ts";
import { checkArguments } from "./validate-arguments.ts";
import { type Field, checkNumber, invalid } from "./validate.ts";

const DURATION_MS_MAX = 7 * 86_400_000;
const RETRIES_MAX = 1_000_000;

export function checkHealth({ path, value }: Field<HealthConfig>): void {
  checkTest({ path: `${path}.test`, value: value.test });
  const durations = [
    ["interval_ms", value.intervalMs],
    ["timeout_ms", value.timeoutMs],
    ["start_period_ms", value.startPeriodMs],
    ["start_interval_ms", value.startIntervalMs],
  ] as const;
  for (const [name, ms] of durations)
    checkNumber({ path: `${path}.${name}`, value: ms ?? 0 }, { min: 0, max: DURATION_MS_MAX });
  checkNumber({ path: `${path}.retries`, value: value.retries ?? 0 }, { min: 0, max: RETRIES_MAX });
}

function checkTest(field: Field<readonly string[]>): void {
  const [kind, ...words] = field.value;
  if (kind === undefined) return;
  checkArguments(field);
  const ok = kind === "NONE" ? words.length === 0 : ["CMD", "CMD-SHELL"].includes(kind) && (words[0] ?? "") !== "";
  if (!ok) throw invalid(field, 'it must be ["NONE"], ["CMD", PROGRAM, ARG...] or ["CMD-SHELL", COMMAND]');
}
