// The top-level `x-tsswarm.failover`, which turns automatic failover on for all of a stack's volumes.

import { checkMaxLoss } from "../../../../proto/model/volume/stack-failover.ts";
import { withErrorContext } from "../location.ts";
import { durationMs } from "../text/duration.ts";
import type { Failover } from "../types.ts";
import { type Field, fieldError, fields, noteComposeOnly, pathOf } from "./field.ts";
import { duration, text } from "./values.ts";

const FAILOVER_EXAMPLE = "failover: {max-loss: 30s}";

function maxLoss(field: Field): string {
  if (field.node.kind === "string" && !field.reading.interpolates && text(field).includes("$")) return text(field);
  const value = duration(field);
  withErrorContext(field.node.at, pathOf(field), () => checkMaxLoss(durationMs(value) ?? 0));
  return value;
}

function unknownKey(field: Field): void {
  const key = field.path.at(-1) ?? "";
  if (key.startsWith("x-")) noteComposeOnly(field);
  else
    throw fieldError(
      { ...field, path: field.path.slice(0, -1) },
      `Additional property ${key} is not allowed: the only key is max-loss, as in "${FAILOVER_EXAMPLE}"; a size or replicas belong in a volume's driver_opts`,
    );
}

const form = fields({ "max-loss": maxLoss }, unknownKey);

/** With false, a later file turns the setting off. */
export function failover(field: Field): Failover | false {
  const { node } = field;
  if (node.kind === "boolean" && node.text === "false") return false;
  const found = node.kind === "mapping" ? form(field) : undefined;
  if (found?.["max-loss"] !== undefined) return found;
  throw fieldError(field, `must say how much of the latest writes a failover may lose: write "${FAILOVER_EXAMPLE}"`);
}

/** Rejects the key under a service or a volume. */
export function misplacedFailover(field: Field): never {
  throw fieldError(
    field,
    `applies to the whole stack: move it to the top level of the file, as "x-tsswarm: {${FAILOVER_EXAMPLE}}"`,
  );
}
