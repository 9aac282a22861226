// `x-tsswarm.scrub`: the command that runs on the copies of a service's volumes that `--data-from` makes.

import type { Scrub } from "../types.ts";
import { command } from "./backups.ts";
import { type Field, fieldError, fields } from "./field.ts";
import { duration } from "./values.ts";

const form = fields({ command, timeout: duration });

export function scrub(field: Field): Scrub {
  const found = form(field);
  if (found.command === undefined) throw fieldError(field, "command is required");
  return found;
}
